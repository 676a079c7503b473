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
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// httpsPort is the only port whose certificates are checked. On other ports, a TLS client could disturb the service that
// listens there. Tests change the variable.
var httpsPort uint16 = 443

// closeTimeout is how long a server may take to close a connection. Tests raise it.
var closeTimeout = time.Second

// listTimeout bounds HAProxy's list of certificates, so that time is left for handshakes. Tests change it.
var listTimeout = 5 * time.Second

const (
	// renewalPeriod is how long before it expires a certificate should have been renewed. For a short-lived certificate, the
	// period is a tenth of its lifetime.
	renewalPeriod = 10 * 24 * time.Hour
	// socketTimeout bounds the queries to HAProxy's stats socket and to the metadata service, so that time is left for the
	// other sources if one of them hangs.
	socketTimeout = 2 * time.Second
	// handshakeTimeout bounds a handshake, so that time is left for the other endpoints if one of them hangs.
	handshakeTimeout = 5 * time.Second
)

// keyExchanges are those that crypto/tls supports by default. With an explicit list, it offers a key share for X25519
// instead of P-384, whose arithmetic would take half of the scan's processor time.
var keyExchanges = []tls.CurveID{
	tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024,
	tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521,
}

// ErrExpired is wrapped by the error about a certificate that has already expired, so that clients refuse it.
var ErrExpired = errors.New("the certificate has expired")

// errAbortHandshake ends a TLS handshake on purpose, as soon as the server has shown its certificate.
var errAbortHandshake = errors.New("handshake aborted after the certificate was received")

// errUnknownName means that the server rejects a name, as HAProxy does with strict-sni.
var errUnknownName = errors.New("the server has no certificate for this name")

// CheckDefaultCertificate returns an error if clients that name no site get an expired certificate. The default
// certificate may belong to a retired site, while the certificates of all other sites are valid.
func CheckDefaultCertificate(ctx context.Context, c *config.Config) error {
	for _, at := range findTLSEndpoints(ctx, c) {
		if leaf, _ := fetchCertificate(ctx, at, ""); leaf != nil && time.Now().After(leaf.NotAfter) {
			return remedy.Add(fmt.Errorf("clients that name no site get the certificate of %s, which expired on %s",
				oneline.Of(leaf.DNSNames[0]), leaf.NotAfter.UTC().Format(time.DateOnly)),
				`name a valid one first in the bind line or the ssl-f-use lines of haproxy.cfg, and reload: %s`, reloadHAProxy)
		}
	}
	return nil
}

// detectTCPMode calls [haproxycfg.Running.PassesOn] for the HAProxy that the health checks query. It matters because a
// server behind a frontend in TCP mode would count buoy's connection as a client. If haproxy.cfg cannot be read,
// detectTCPMode assumes that any frontend in TCP mode listens at this address.
func detectTCPMode(ctx context.Context, c *config.Config, at netip.AddrPort) (passes, decrypts bool) {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	for _, check := range c.Checks {
		if check.HAProxy == nil {
			continue
		}
		if pid, tcp := healthcheck.QueryPID(ctx, check.HAProxy.Socket); tcp {
			haproxy, err := ReadHAProxy(pid)
			if err != nil {
				return true, false
			}
			passes, decrypts = haproxy.PassesOn(at)
			if passes {
				break
			}
		}
	}
	return passes, decrypts
}

// FindSiteNames returns the likely names of sites in HAProxy's files, each mapped to its file. If read is set, it also
// reads the certificates, which only root may do. The daemon does not read them, because their files contain private
// keys.
func FindSiteNames(ctx context.Context, c *config.Config, read bool) map[string]string {
	names := map[string]string{}
	for _, haproxy := range FindCheckedHAProxies(ctx, c) {
		former := names // It is usually empty, so that a large map is not copied.
		names = haproxy.FindSiteNames(read)
		maps.Copy(names, former)
	}
	return names
}

// FindCheckedHAProxies returns the HAProxies that the health checks query, as far as their files can be read.
func FindCheckedHAProxies(ctx context.Context, c *config.Config) (all []*haproxycfg.Running) {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	for _, check := range c.Checks {
		if check.HAProxy != nil {
			pid, _ := healthcheck.QueryPID(ctx, check.HAProxy.Socket)
			if haproxy, err := ReadHAProxy(pid); err == nil {
				all = append(all, haproxy)
			}
		}
	}
	return all
}

// isAnswer reports whether the error of fetchCertificate leaves it certain what clients of the site get.
func isAnswer(err error) bool { return err == nil || errors.Is(err, errUnknownName) }

// fetchCertificate returns the certificate that clients of site get, or an error if they get no certificate.
func fetchCertificate(ctx context.Context, at tlsEndpoint, site string) (leaf *x509.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", at.String())
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	// A reset leaves no socket in TIME_WAIT. Thousands of those would make each connect search for a free port.
	_ = socket.(*net.TCPConn).SetLinger(0)
	conn := tls.Client(socket, &tls.Config{
		InsecureSkipVerify: true, // Only the expiry matters, not who has signed the certificate.
		ServerName:         serverNameFor(site),
		CurvePreferences:   keyExchanges,
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf = new(*state.PeerCertificates[0]) // crypto/tls shares the original between connections.
			leaf.DNSNames = listCertificateNames(leaf)
			if at.tcpMode {
				return errAbortHandshake
			}
			return nil
		},
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		if leaf != nil {
			return leaf, nil
		}
		const unrecognizedName = tls.AlertError(112)
		if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Err.Error() == unrecognizedName.Error() {
			return nil, errUnknownName
		}
		return nil, err
	}
	// HAProxy would log an error if the connection ended before it has answered.
	_ = errors.Join(conn.SetDeadline(time.Now().Add(closeTimeout)), conn.CloseWrite())
	_, _ = io.Copy(io.Discard, conn)
	return leaf, nil
}

// listCertificateNames returns the DNS names and IP addresses in a certificate. An old certificate has a single name, in
// its subject. HAProxy's stats socket does not show IP addresses, so the only name may be "".
func listCertificateNames(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) > 0 {
		return names
	}
	return []string{leaf.Subject.CommonName}
}

// serverNameFor returns a server name that a client of site may send. For *.example.com, it is a name below example.com.
func serverNameFor(site string) string { return strings.Replace(site, "*", "buoy", 1) }

func hasExpired(leaf *x509.Certificate) bool { return !time.Now().Before(leaf.NotAfter) }

// isDueForRenewal reports whether a certificate has expired, or should have been renewed by now.
func isDueForRenewal(leaf *x509.Certificate, now time.Time) bool {
	return leaf.NotAfter.Sub(now) < min(renewalPeriod, leaf.NotAfter.Sub(leaf.NotBefore)/10)
}

// checkExpiry returns an error if the certificate of site has expired, or is due for renewal.
func checkExpiry(leaf *x509.Certificate, site string, port uint16, now time.Time) error {
	if !isDueForRenewal(leaf, now) {
		return nil
	}
	date := leaf.NotAfter.UTC().Format(time.DateOnly)
	err := fmt.Errorf("the certificate of %s on port %d expires on %s", oneline.Of(site), port, date)
	if !now.Before(leaf.NotAfter) {
		err = detailedError{ErrExpired, fmt.Sprintf("the certificate of %s on port %d expired on %s", oneline.Of(site), port, date)}
	}
	return remedy.Add(err, "renew it, and reload the load balancer: %s", reloadHAProxy)
}

const reloadHAProxy remedy.Command = "sudo systemctl reload haproxy"
