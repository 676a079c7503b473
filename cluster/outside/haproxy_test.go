package outside

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestCompareWithHAProxy checks that the Comparer detects the protocol of each frontend of a real HAProxy without reading its
// configuration, even if the frontend has no backend server.
func TestCompareWithHAProxy(t *testing.T) {
	testutil.Slow(t)
	dir := t.TempDir()
	ssl := "ssl crt " + writeCertificate(t, dir)
	const answer = "mode http\n http-request return status 200"
	tests := []struct {
		options, rules string
		http           bool
		grade          placement.Grade
	}{
		{"", answer, true, 2},
		{"", "mode http", true, 1},
		{"", "mode http\n http-request redirect scheme https", true, 2},
		{ssl, answer, true, 2},
		{ssl, "mode http", true, 1},
		{"accept-proxy", answer, true, 2},
		{"accept-proxy " + ssl, answer, true, 2},
		{ssl + " strict-sni", answer, false, 2},
		{"", "mode tcp", false, 1},
	}
	config := "global\n maxconn 100\ndefaults\n timeout client 1m\n"
	var ports []uint16
	for i, tt := range tests {
		ports = append(ports, startPort(t, nil, nil))
		config += fmt.Sprintf("frontend f%d\n bind %s:%d,%s:%[3]d %[5]s\n %s\n", i, standbyAddr, ports[i], holderAddr, tt.options, tt.rules)
	}
	file := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	haproxy := exec.CommandContext(t.Context(), "haproxy", "-db", "-f", file)
	haproxy.Stderr = t.Output()
	if err := haproxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = haproxy.Wait() }) // HAProxy is killed when the test's context ends.
	last := netip.AddrPortFrom(holderAddr, ports[len(ports)-1])
	testutil.Eventually(t, "HAProxy listens", func(ctx context.Context) error { return network.Connect(ctx, last.String()) })
	round := newTestComparer().Compare(t.Context(), holderAddr, netip.Addr{}, ports)
	for i, tt := range tests {
		redirects := strings.Contains(tt.rules, "redirect")
		if want := (placement.PortGrades{Port: ports[i], HTTP: tt.http, Standby: tt.grade, Holder: tt.grade, Redirects: redirects}); round.Ports[i] != want {
			t.Errorf("bind %q with %q: got %+v, want %+v", tt.options, tt.rules, round.Ports[i], want)
		}
	}
}

// writeCertificate writes the test certificate of package httptest and its private key to one PEM file in dir, and returns the
// file's path.
func writeCertificate(t *testing.T, dir string) string {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(dir, "site.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
