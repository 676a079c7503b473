package hostcheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// https is the port whose certificates are checked. On others, a TLS client could disturb what listens there. Tests have
// one of their own.
var https uint16 = 443

// farewell is how long a server may take to close a connection. Tests have more time.
var farewell = time.Second

const (
	// renewal is how long before its end a certificate should have been renewed; a short-lived one in its last tenth.
	renewal = 10 * 24 * time.Hour
	// closed is how long after the end of its certificate a site counts as closed, if another certificate is valid.
	closed = 30 * 24 * time.Hour
	// socketTimeout leaves time for the other ways if HAProxy's stats socket hangs.
	socketTimeout = 2 * time.Second
)

// ErrExpired is wrapped by the error about a certificate that clients refuse already.
var ErrExpired = errors.New("expired")

// CheckCertificates returns an error if the certificate that clients of a site get from this machine has ended, or will soon.
// named is what [Named] has returned to root, or nil.
func CheckCertificates(ctx context.Context, c *config.Config, named map[string]string) error {
	names, valid := candidates(ctx, c, named)
	var worst, old error
	for _, at := range arrival(ctx, c) {
		for _, site := range slices.Sorted(maps.Keys(names)) {
			checked := site != "" && names[site] == ""
			end, err := certificate(ctx, at, site, names[site])
			switch {
			case err == nil:
				valid = valid || !end.IsZero()
			case !checked && time.Since(end) > closed:
				old = err
			case worst == nil || errors.Is(err, ErrExpired):
				worst = err
			}
		}
	}
	if worst == nil && !valid {
		return old
	}
	return worst
}

// CheckDefaultCertificate returns an error if clients that name no site get a certificate that has ended. That may be the one of
// a closed site, while those of all others are valid.
func CheckDefaultCertificate(ctx context.Context, c *config.Config) error {
	for _, at := range arrival(ctx, c) {
		if leaf, _ := served(ctx, at, ""); leaf != nil && time.Now().After(leaf.NotAfter) {
			return remedy.Add(fmt.Errorf("clients that name no site get the certificate of %s, which expired on %s",
				oneline.Of(leaf.DNSNames[0]), leaf.NotAfter.UTC().Format(time.DateOnly)),
				`name a valid one first in the bind line of haproxy.cfg, and run "sudo systemctl reload haproxy"`)
		}
	}
	return nil
}

// entrance is an address where web clients connect.
type entrance struct {
	netip.AddrPort
	tcp bool // after the TLS handshake, HAProxy connects to a server
}

// arrival returns where web clients of the floating IPs reach this machine; nothing if the metadata service does not
// answer, which others report, or if clients use no port of a web site: ports often has only that of the health check.
func arrival(ctx context.Context, c *config.Config) (all []entrance) {
	if !slices.Contains(c.Ports, 80) && !slices.Contains(c.Ports, https) {
		return nil
	}
	ips, err := wiring.LocalAddrs(ctx, c)
	if err != nil {
		return nil
	}
	for _, ip := range ips {
		if !network.IsOwn(ip) { // it is on the holder only
			ip = c.Node.Advertise.Addr()
		}
		at := entrance{AddrPort: netip.AddrPortFrom(ip, https)}
		passes, decrypts := passesOn(ctx, c, at.AddrPort)
		if at.tcp = passes; !passes || decrypts {
			all = append(all, at)
		}
	}
	return all
}

// passesOn is [haproxycfg.Running.PassesOn] for the HAProxy that the checks ask: a server would count buoy's connection as a
// client. The daemon cannot always read haproxy.cfg. Then a frontend in TCP mode may be the one at this address.
func passesOn(ctx context.Context, c *config.Config, at netip.AddrPort) (passes, decrypts bool) {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	for _, check := range c.Checks {
		if check.HAProxy == nil {
			continue
		}
		if pid, tcp := healthcheck.QueryPID(ctx, check.HAProxy.Socket); tcp {
			haproxy, err := haproxycfg.Of(pid)
			if err != nil {
				return true, false
			}
			if passes, decrypts = haproxy.PassesOn(at); passes {
				break
			}
		}
	}
	return passes, decrypts
}

// candidates returns the names to ask for: those of sites, with "", and others, with the file that has them. If HAProxy shows its
// certificates, the others are the names in those that end, and valid says whether there are more.
func candidates(ctx context.Context, c *config.Config, named map[string]string) (names map[string]string, valid bool) {
	shown := map[string]*x509.Certificate{}
	limit, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	for _, check := range c.Checks {
		if check.HAProxy != nil {
			maps.Copy(shown, healthcheck.Certificates(limit, check.HAProxy.Socket))
		}
	}
	names = map[string]string{}
	for _, file := range slices.Sorted(maps.Keys(shown)) {
		if !ending(shown[file], time.Now()) {
			valid = true
			continue
		}
		for _, name := range namesIn(shown[file]) {
			names[name] = file
		}
	}
	switch {
	case len(shown) > 0:
	case named != nil:
		maps.Copy(names, named)
	default:
		names = FindSiteNames(ctx, c, false)
	}
	for _, site := range sites(c) {
		if site != "" || len(shown) == 0 {
			names[site] = ""
		}
	}
	return names, valid
}

// FindSiteNames returns what may be names of sites in the files of HAProxy, with these files. With read, it also reads certificates,
// which only root may do. The daemon does not: their files have keys.
func FindSiteNames(ctx context.Context, c *config.Config, read bool) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	names := map[string]string{}
	for _, check := range c.Checks {
		if check.HAProxy != nil {
			pid, _ := healthcheck.QueryPID(ctx, check.HAProxy.Socket)
			if haproxy, err := haproxycfg.Of(pid); err == nil {
				maps.Copy(names, haproxy.Sites(read))
			}
		}
	}
	return names
}

// sites returns the names of the sites that the health checks request; otherwise "", for the default certificate.
func sites(c *config.Config) (names []string) {
	add := func(name string) {
		if _, err := netip.ParseAddr(name); err != nil && strings.Contains(name, ".") {
			names = append(names, name)
		}
	}
	for _, check := range c.Checks {
		if check.HAProxy != nil {
			add(check.HAProxy.Request.ServerName)
		}
		if check.HTTP != nil {
			add(check.HTTP.Request.ServerName)
		}
	}
	if names == nil {
		return []string{""}
	}
	return names
}

// certificate returns the end of the certificate for site, and an error if it has ended, or will soon. Whether anything
// listens at all is for the health checks to say. With a file, site may have no certificate there.
func certificate(ctx context.Context, at entrance, site, file string) (end time.Time, err error) {
	leaf, refused := served(ctx, at, site)
	fits := leaf != nil && (site == "" || leaf.VerifyHostname(hello(site)) == nil)
	switch {
	case refused && site != "" && file == "":
		return end, remedy.Add(fmt.Errorf("port %d refuses clients of %s: it has no certificate with this name", at.Port(), site),
			`add one to haproxy.cfg, and run "sudo systemctl reload haproxy"`)
	case leaf == nil, !fits && file != "":
		return end, nil
	case site == "":
		site = leaf.DNSNames[0] + " (for clients that name no site)"
	case !fits:
		site = leaf.DNSNames[0]
	}
	err = judge(leaf, site, at.Port(), time.Now())
	if err != nil && file != "" {
		err = fmt.Errorf("%s: %w", file, err)
	}
	return leaf.NotAfter, err
}

// served returns the certificate that clients of site get; nil if there is none. refused means that a server has none for
// this name, such as HAProxy with strict-sni.
func served(ctx context.Context, at entrance, site string) (leaf *x509.Certificate, refused bool) {
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, ServerName: hello(site), // only its end matters
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf = new(*state.PeerCertificates[0]) // crypto/tls shares the original between connections.
			leaf.DNSNames = namesIn(leaf)
			if at.tcp {
				return errors.New("enough")
			}
			return nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", at.String())
	if err != nil {
		alert, ok := errors.AsType[*net.OpError](err)
		return leaf, ok && alert.Err.Error() == tls.AlertError(112).Error() // unrecognized_name
	}
	defer conn.Close()
	// HAProxy would log an error if the connection ended before it has answered.
	_ = errors.Join(conn.SetDeadline(time.Now().Add(farewell)), conn.(*tls.Conn).CloseWrite())
	_, _ = io.Copy(io.Discard, conn)
	return leaf, false
}

// namesIn returns the names and addresses of sites in a certificate. An old one has a single name, in its subject. HAProxy
// does not show addresses, so the only name may be "".
func namesIn(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) > 0 {
		return names
	}
	return []string{leaf.Subject.CommonName}
}

// hello returns a name that a client of site may send: for *.example.com, one below example.com.
func hello(site string) string { return strings.Replace(site, "*", "buoy", 1) }

// ending reports whether a certificate has ended, or should have been renewed.
func ending(leaf *x509.Certificate, now time.Time) bool {
	return leaf.NotAfter.Sub(now) < min(renewal, leaf.NotAfter.Sub(leaf.NotBefore)/10)
}

// judge returns an error if the certificate of site is ending.
func judge(leaf *x509.Certificate, site string, port uint16, now time.Time) error {
	if !ending(leaf, now) {
		return nil
	}
	end := leaf.NotAfter.UTC().Format(time.DateOnly)
	err := fmt.Errorf("the certificate of %s on port %d expires on %s", oneline.Of(site), port, end)
	if !now.Before(leaf.NotAfter) {
		err = fmt.Errorf("the certificate of %s on port %d %w on %s", oneline.Of(site), port, ErrExpired, end)
	}
	return remedy.Add(err, `renew it, and reload the load balancer, such as with "sudo systemctl reload haproxy"`)
}
