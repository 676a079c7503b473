package hostcheck

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

const renew = `renew it, and reload the load balancer: "sudo systemctl reload haproxy"`

func TestEndOfACertificate(t *testing.T) {
	end := time.Date(2026, 12, 21, 9, 0, 0, 0, time.UTC)
	leaf := &x509.Certificate{NotBefore: end.AddDate(0, 0, -90), NotAfter: end}
	if err := checkExpiry(leaf, "www.example.com", 443, end.AddDate(0, 0, -10)); err != nil {
		t.Errorf("ten days before: %v", err)
	}
	soon := checkExpiry(leaf, "www.example.com", 443, end.AddDate(0, 0, -8))
	wantError(t, soon, "the certificate of www.example.com on port 443 expires on 2026-12-21", renew)
	ended := checkExpiry(leaf, "www.example.com", 443, end)
	wantError(t, ended, "the certificate of www.example.com on port 443 expired on 2026-12-21", renew)
	if errors.Is(soon, ErrExpired) || !errors.Is(ended, ErrExpired) {
		t.Error("they are mistaken for each other")
	}
}

// write writes a certificate with its key for HAProxy, which ends after so many days. The file has the name of its site. With
// .pem after that, the certificate has it only in its subject.
func write(t *testing.T, file string, days int) {
	t.Helper()
	site, old := strings.CutSuffix(filepath.Base(file), ".pem")
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().AddDate(0, 0, days)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{Organization: []string{"Example"}, CommonName: site},
		NotBefore: end.AddDate(0, 0, -90), NotAfter: end,
	}
	switch ip := net.ParseIP(site); {
	case ip != nil:
		template.IPAddresses, template.Subject.CommonName = []net.IP{ip}, ""
	case !old:
		template.DNSNames = []string{site}
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// serve starts a HAProxy with a stats socket of this level, and a bind line for clients with these words, in which DIR is
// the folder of the certificates. It returns the configuration of a buoy that knows no names of sites.
func serve(t *testing.T, dir, level, words string) *config.Config {
	t.Helper()
	at := testutil.FreePort(t)
	defer func(former uint16) { t.Cleanup(func() { httpsPort = former }) }(httpsPort)
	httpsPort = at.Port()
	socket := testutil.StartHAProxy(t, level, fmt.Sprintf(
		"defaults\n mode http\n timeout client 5s\n timeout server 5s\n timeout connect 5s\nfrontend web\n bind %s %s\n",
		at, strings.ReplaceAll(words, "DIR", strings.ReplaceAll(dir, " ", `\ `)))).Socket
	return &config.Config{
		Ports: []uint16{80}, FloatingIPs: []netip.Addr{at.Addr()},
		Checks: []config.Check{{HAProxy: &config.HAProxyCheck{Socket: socket, Request: config.Request{ServerName: "127.0.0.1"}}}},
	}
}

// none are the names in the files of a HAProxy that name no sites.
var none = map[string]string{}

// TestCertificateOfAnAddress has no name at all.
func TestCertificateOfAnAddress(t *testing.T) {
	file := filepath.Join(t.TempDir(), "203.0.113.10")
	write(t, file, -1)
	for level, where := range map[string]string{"operator": file + ": ", "user": ""} {
		c := serve(t, t.TempDir(), level, "ssl crt "+file)
		wantError(t, InspectCertificates(t.Context(), c, none).Fault,
			fmt.Sprintf("%sthe certificate of 203.0.113.10 (for clients that name no site) on port %d expired on %s", where, httpsPort, time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly)), renew)
	}
}

// TestFileNameIsCleaned: the name comes from the stats socket with the level operator, and from haproxy.cfg with user.
func TestFileNameIsCleaned(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a\u202eb\u200bc\u2066d")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "www.example.com"), -1)
	for _, level := range []string{"operator", "user"} {
		c := serve(t, dir, level, "ssl strict-sni crt DIR")
		if err := InspectCertificates(t.Context(), c, nil).Fault; !errors.Is(err, ErrExpired) || !strings.Contains(err.Error(), "/a b c d/www.example.com: ") {
			t.Errorf("%s: %q", level, err)
		}
	}
}

// TestDefaultCertificate: without a name, only one certificate is known. It may be that of a closed site.
func TestDefaultCertificate(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "old.example.com.pem"), -300)
	write(t, filepath.Join(dir, "www.example.com"), 60)
	end := time.Now().UTC().AddDate(0, 0, -300).Format(time.DateOnly)
	c := serve(t, dir, "user", "ssl crt DIR")
	wantError(t, InspectCertificates(t.Context(), c, none).Fault, fmt.Sprintf("the certificate of old.example.com (for clients that name no site) on port %d expired on %s", httpsPort, end), renew)
	wantError(t, CheckDefaultCertificate(t.Context(), c), "clients that name no site get the certificate of old.example.com, which expired on "+end,
		`name a valid one first in the bind line or the ssl-f-use lines of haproxy.cfg, and reload: "sudo systemctl reload haproxy"`)
	c = serve(t, dir, "user", "ssl crt DIR/www.example.com crt DIR")
	if err := errors.Join(InspectCertificates(t.Context(), c, none).Fault, CheckDefaultCertificate(t.Context(), c)); err != nil {
		t.Errorf("after the remedy: %v", err)
	}
	httpsPort = testutil.FreePort(t).Port()
	if err := errors.Join(InspectCertificates(t.Context(), c, none).Fault, CheckDefaultCertificate(t.Context(), c)); err != nil {
		t.Errorf("nobody listens: %v", err)
	}
}

// TestServersAreLeftAlone: no server behind HAProxy in TCP mode gets a connection, because that would count as a client.
func TestServersAreLeftAlone(t *testing.T) {
	file := filepath.Join(t.TempDir(), "www.example.com")
	write(t, file, -1)
	for name, words := range map[string]string{"HAProxy passes TLS on": "", "HAProxy has the certificate": "ssl crt " + file} {
		t.Run(name, func(t *testing.T) {
			server, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer server.Close()
			c := serve(t, "", "user", words+"\n mode tcp\n default_backend app\nbackend app\n mode tcp\n server a "+server.Addr().String())
			for range 10 {
				err = errors.Join(InspectCertificates(t.Context(), c, none).Fault, CheckDefaultCertificate(t.Context(), c))
				if errors.Is(err, ErrExpired) != (words != "") {
					t.Errorf("found %v", err)
				}
			}
			client, err := net.Dial("tcp", netip.AddrPortFrom(c.FloatingIPs[0], httpsPort).String())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if words != "" {
				client = tls.Client(client, &tls.Config{InsecureSkipVerify: true})
			}
			const text = "a client"
			if _, err := io.WriteString(client, text); err != nil {
				t.Fatal(err)
			}
			first, err := server.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer first.Close()
			got := make([]byte, len(text))
			if n, err := io.ReadFull(first, got); string(got) != text {
				t.Errorf("the first connection that reaches the server brings %q, %v", got[:n], err)
			}
		})
	}
}

// TestPoliteClient: HAProxy logs an error if the connection ends before its answer.
func TestPoliteClient(t *testing.T) {
	defer func(former time.Duration) { closeTimeout = former }(closeTimeout)
	closeTimeout = 2 * time.Minute
	file := filepath.Join(t.TempDir(), "www.example.com")
	write(t, file, 60)
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	server, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{certificate}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	var answered atomic.Bool
	go func() {
		conn, err := server.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		io.Copy(io.Discard, conn)
		answered.Store(true)
	}()
	leaf, _ := fetchCertificate(t.Context(), tlsEndpoint{AddrPort: netip.MustParseAddrPort(server.Addr().String())}, "www.example.com")
	if leaf == nil || !answered.Load() {
		t.Errorf("certificate %v, answered: %v", leaf != nil, answered.Load())
	}
}

// TestHandshakesLeaveNoSockets: each socket in TIME_WAIT would make the next connect slower.
func TestHandshakesLeaveNoSockets(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www.example.com"), 60)
	at := netip.AddrPortFrom(serve(t, dir, "user", "ssl crt DIR").FloatingIPs[0], httpsPort)
	countWaiting := func() int {
		sockets, err := os.ReadFile("/proc/self/net/tcp")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(sockets), fmt.Sprintf(":%04X 06 ", httpsPort)) // the remote port, and the state
	}
	before := countWaiting()
	for i := range 40 {
		leaf, _ := fetchCertificate(t.Context(), tlsEndpoint{AddrPort: at, tcpMode: i%2 == 0}, "www.example.com")
		if leaf == nil {
			t.Fatal("no certificate")
		}
	}
	if waiting := countWaiting(); waiting > before {
		t.Errorf("%d sockets are in TIME_WAIT", waiting)
	}
}

// TestStandbyUsesTheBindOnLoopback has a standby with layer2, which lacks the floating IP.
func TestStandbyUsesTheBindOnLoopback(t *testing.T) {
	defer func(former uint16) { httpsPort = former }(httpsPort)
	l, err := net.Listen("tcp", "127.0.0.3:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	bound := netip.MustParseAddrPort(l.Addr().String())
	httpsPort = bound.Port()
	c := &config.Config{Ports: []uint16{80}, FloatingIPs: []netip.Addr{netip.MustParseAddr("203.0.113.10")}}
	c.Node.Advertise = netip.MustParseAddrPort("127.0.0.1:7400")
	if got := findTLSEndpoints(t.Context(), c); len(got) != 1 || got[0].AddrPort != bound {
		t.Errorf("got %v, want %v", got, bound)
	}

	// The bind for the monitor URL has no certificates, even at the port of HTTPS.
	l.Close()
	monitor, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer monitor.Close()
	httpsPort = netip.MustParseAddrPort(monitor.Addr().String()).Port()
	if got := findTLSEndpoints(t.Context(), c); len(got) != 1 || got[0].Addr() != c.Node.Advertise.Addr() {
		t.Errorf("got %v, want the private address", got)
	}
}

// TestAddressesShareAnEndpoint: the scan visits each listening socket once, however many floating IPs lead to it.
func TestAddressesShareAnEndpoint(t *testing.T) {
	defer func(former uint16) { httpsPort = former }(httpsPort)
	wildcard, err := net.Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer wildcard.Close()
	httpsPort = netip.MustParseAddrPort(wildcard.Addr().String()).Port()
	holder, standby := &config.Config{Ports: []uint16{80}}, &config.Config{Ports: []uint16{80}}
	standby.Node.Advertise = netip.MustParseAddrPort("127.0.0.1:7400")
	for i := range byte(200) {
		holder.FloatingIPs = append(holder.FloatingIPs, netip.AddrFrom4([4]byte{127, 0, 1, i + 1}))
		standby.FloatingIPs = append(standby.FloatingIPs, netip.AddrFrom4([4]byte{203, 0, 113, i + 1}))
	}
	want := func(what string, c *config.Config, count int) {
		t.Helper()
		if got := findTLSEndpoints(t.Context(), c); len(got) != count {
			t.Errorf("%s: %d endpoints, want %d", what, len(got), count)
		}
	}
	want("the holder", holder, 1)
	want("a standby", standby, 1)

	wildcard.Close()
	holder.FloatingIPs = holder.FloatingIPs[:2]
	for _, ip := range holder.FloatingIPs {
		own, err := net.Listen("tcp4", netip.AddrPortFrom(ip, httpsPort).String())
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
	}
	want("a socket for each address", holder, 2)
}

// TestServerWithOtherCurves: the handshake works with a HAProxy that accepts none of the key shares that buoy offers.
func TestServerWithOtherCurves(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www.example.com"), -1)
	c := serve(t, dir, "user", "ssl crt DIR curves secp384r1")
	if err := InspectCertificates(t.Context(), c, nil).Fault; !errors.Is(err, ErrExpired) {
		t.Errorf("found %v", err)
	}
}

// TestNamesInCertificates: the daemon reads no file that may have a key, not even as root.
func TestNamesInCertificates(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www.example.com"), 60)
	file := filepath.Join(dir, "1")
	if err := os.Rename(filepath.Join(dir, "www.example.com"), file); err != nil {
		t.Fatal(err)
	}
	c := serve(t, dir, "user", "ssl crt DIR")
	if got := FindSiteNames(t.Context(), c, true); !maps.Equal(got, map[string]string{"www.example.com": file}) {
		t.Errorf("with the certificates: %v", got)
	}
	if got := FindSiteNames(t.Context(), c, false); len(got) > 0 {
		t.Errorf("without them: %v", got)
	}
}

// TestExpiredCertificatesAreCounted: the count has only those that clients get, even if another certificate is valid.
func TestExpiredCertificatesAreCounted(t *testing.T) {
	dir := t.TempDir()
	for site, days := range map[string]int{"a.example.com": 60, "old.example.com": -300, "www.example.com": -1} {
		write(t, filepath.Join(dir, site), days)
	}
	for _, level := range []string{"operator", "user"} {
		found := InspectCertificates(t.Context(), serve(t, dir, level, "ssl crt DIR"), nil)
		if found.State != fsm.CertificateValid || found.Expired != 2 {
			t.Errorf("%s: %+v, want a valid state and 2 expired", level, found)
		}
		if len(found.Retired) != 1 || !strings.HasSuffix(found.Retired[0], "(old.example.com)") {
			t.Errorf("%s: the retired certificates are %q, want only that of old.example.com", level, found.Retired)
		}
	}
}

// TestGuessedNameIsNoEvidence: an SNI filter gives the wildcard only to clients of www, so HAProxy refuses the name that buoy tries.
func TestGuessedNameIsNoEvidence(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "*.example.com"), 60)
	write(t, filepath.Join(dir, "old.example.org"), -300)
	list := fmt.Sprintf("%[1]s/old.example.org\n%[1]s/*.example.com www.example.com\n", dir)
	if err := os.WriteFile(filepath.Join(dir, "list"), []byte(list), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{"ssl strict-sni crt-list DIR/list", "ssl crt-list DIR/list"} {
		if found := InspectCertificates(t.Context(), serve(t, dir, "operator", words), none); found.State != fsm.CertificateValid || found.Fault != nil {
			t.Errorf("%s: %+v, want a valid state", words, found)
		}
	}
}

// TestExpiredFileIsBlamed: HAProxy serves the first of two files for one name, although the second is its renewal.
func TestExpiredFileIsBlamed(t *testing.T) {
	for _, site := range []string{"www.example.com", "*.example.com"} {
		dir := t.TempDir()
		for file, days := range map[string]int{"1-old": -1, "2-renewed": 60} {
			write(t, filepath.Join(dir, site), days)
			if err := os.Rename(filepath.Join(dir, site), filepath.Join(dir, file)); err != nil {
				t.Fatal(err)
			}
		}
		for _, level := range []string{"operator", "user"} {
			c := serve(t, dir, level, "ssl crt DIR")
			found := InspectCertificates(t.Context(), c, FindSiteNames(t.Context(), c, true))
			if found.State == fsm.CertificateValid || found.Fault == nil || !strings.Contains(found.Fault.Error(), "/1-old: ") {
				t.Errorf("%s, %s: %+v", site, level, found)
			}
		}
	}
}

// TestRecheckNoticesARenewal: one connection shows whether a fault lasts.
func TestRecheckNoticesARenewal(t *testing.T) {
	var served atomic.Pointer[tls.Certificate]
	install := func(days int) {
		file := filepath.Join(t.TempDir(), "www.example.com")
		write(t, file, days)
		pair, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			t.Fatal(err)
		}
		served.Store(&pair)
	}
	install(-1)
	server := httptest.NewUnstartedServer(nil)
	server.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return served.Load(), nil }}
	server.StartTLS()
	defer server.Close()

	at := tlsEndpoint{AddrPort: netip.MustParseAddrPort(server.Listener.Addr().String())}
	found := new(CertificateScan).runPlan(t.Context(), &scanPlan{
		config: &config.Config{}, endpoints: []tlsEndpoint{at}, fetch: fetchCertificate, isComplete: true,
		sites: []site{{name: "www.example.com", file: "a file"}},
	}, time.Hour)
	if !found.Recheck(t.Context()) {
		t.Error("the fault has not lasted")
	}
	install(60)
	if found.Recheck(t.Context()) {
		t.Error("the fault lasts after the renewal")
	}
	server.Close()
	if !found.Recheck(t.Context()) {
		t.Error("a failed connection counts as a renewal")
	}
}

// TestCertificatesOfSites: each site may have a certificate of its own, and those of closed sites stay in their folder.
func TestCertificatesOfSites(t *testing.T) {
	testutil.Slow(t)
	const expired = "the certificate of shop.example.com on port PORT expired on YESTERDAY"
	for _, test := range []struct {
		name, words string
		files       map[string]int // days until the end of each certificate
		found       string         // after the file that names the site
		checked     string         // if only a health check names shop.example.com
	}{
		{"one of two sites", "crt DIR", map[string]int{"a.example.com": 60, "shop.example.com": -1}, expired, expired},
		{"a closed site", "crt DIR", map[string]int{"a.example.com": -300, "shop.example.com": 60}, "", ""},
		{"strict-sni", "strict-sni crt DIR/shop.example.com", map[string]int{"shop.example.com": -1}, expired, expired},
		{
			"the only one, long ago", "strict-sni crt DIR/shop.example.com",
			map[string]int{"shop.example.com": -300},
			strings.Replace(expired, "YESTERDAY", "LONG AGO", 1), strings.Replace(expired, "YESTERDAY", "LONG AGO", 1),
		},
		{
			"another name", "strict-sni crt DIR/a.example.com",
			map[string]int{"a.example.com": 60},
			"", "port PORT refuses clients of shop.example.com: it has no certificate with this name",
		},
		{
			"a wildcard", "strict-sni crt DIR",
			map[string]int{"a.example.com": 60, "*.example.com": -1},
			strings.Replace(expired, "shop", "*", 1), expired,
		},
		{"its name only in the subject", "crt DIR", map[string]int{"a.example.com": 60, "shop.example.com.pem": -1}, expired, expired},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "my certificates")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			for file, days := range test.files {
				write(t, filepath.Join(dir, file), days)
			}
			want := func(err error, fact string) {
				t.Helper()
				day := func(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.DateOnly) }
				fact = strings.NewReplacer("PORT", fmt.Sprint(httpsPort), "YESTERDAY", day(-1), "LONG AGO", day(-300)).Replace(fact)
				if (err == nil) != (fact == "") || (err != nil && !strings.Contains(err.Error(), fact+"; ")) {
					t.Errorf("found %v\nwant  %q", err, fact)
				}
			}
			c := serve(t, dir, "operator", "ssl "+test.words)
			want(InspectCertificates(t.Context(), c, none).Fault, test.found)
			c = serve(t, dir, "user", "ssl "+test.words)
			want(InspectCertificates(t.Context(), c, FindSiteNames(t.Context(), c, true)).Fault, test.found)
			want(InspectCertificates(t.Context(), c, nil).Fault, test.found)
			c.Checks = append(c.Checks, config.Check{HTTP: &config.HTTPCheck{Request: config.Request{ServerName: "shop.example.com"}}})
			want(InspectCertificates(t.Context(), c, none).Fault, test.checked)
		})
	}
}
