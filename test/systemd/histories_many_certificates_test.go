//go:build machines

package systemd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestHistoryOneOfManyCertificatesExpires: the last of 20,000 names has an expired certificate, and the stats socket is
// the one that setup adds, which lists none. HAProxy is reloaded again and again meanwhile.
func TestHistoryOneOfManyCertificatesExpires(t *testing.T) {
	s := onLayer2(t)
	runOnAll(s.machines, "sed -i '/stats socket/d' /etc/haproxy/haproxy.cfg; systemctl restart haproxy")
	s.setUpHTTPS()
	lb1 := s.machines[0]
	lb1.run("grep 'stats socket .* level user' /etc/haproxy/haproxy.cfg")
	moves := len(lb1.readMoves())
	lb1.writeManyCertificates(19_998) // beside www and zzz
	began := time.Now()
	lb1.installCertificate("zzz", time.Now().Add(-day))

	isReported := func() bool {
		status := lb1.awaitStatus("it answers", func(view.Status) bool { return true })
		return slices.ContainsFunc(status.Problems, func(f view.Finding) bool {
			return f.Code == view.Certificate && strings.Contains(f.Text, "zzz.example.com on port 443 expired")
		})
	}
	reloads := 0
	for ; !isReported(); time.Sleep(time.Second) {
		if time.Since(began) > 5*time.Minute {
			t.Fatalf("the certificate is not reported:\n%s", lb1.runIgnoringStatus("buoy status"))
		}
		if time.Since(began) > time.Duration(reloads+1)*20*time.Second {
			lb1.reloadsHAProxy()
			reloads++
		}
	}
	t.Logf("reported after %v and %d reloads\n%s", time.Since(began).Round(time.Second), reloads,
		lb1.run("systemctl show buoy -p CPUUsageNSec"))

	// The report outlasts a reload.
	lb1.reloadsHAProxy()
	for range 15 {
		if !isReported() {
			t.Fatal("the report has vanished")
		}
	}

	// The doctor objects, whether or not it reaches the last name itself. Its remedy lets it do that.
	examine := func() string {
		out := lb1.runIgnoringStatus("buoy doctor || echo fails")
		t.Log(out)
		if !regexp.MustCompile(`(?m)^problem +certificate`).MatchString(out) || !strings.HasSuffix(out, "fails\n") {
			t.Error("the doctor does not object to the certificate")
		}
		return strings.Join(strings.Fields(out), " ")
	}
	const unfinished = "names were checked"
	if out := examine(); strings.Contains(out, unfinished) && !strings.Contains(out, "`level operator`") {
		t.Error("the doctor does not say how to make the scan quick")
	}
	lb1.run("sed -i 's/level user/level operator/' /etc/haproxy/haproxy.cfg")
	lb1.reloadsHAProxy()
	if strings.Contains(examine(), unfinished) {
		t.Error("the remedy has not helped")
	}

	lb1.run("sed -i 's/level operator/level user/' /etc/haproxy/haproxy.cfg")
	lb1.installCertificate("zzz", time.Now().Add(60*day))
	s.awaitGreen()
	s.wantHolderAndMoves("lb1", moves)
	t.Log(lb1.run("systemctl show buoy -p CPUUsageNSec"))
}

// writeManyCertificates writes valid certificates for so many sites, whose names come before www.
func (m *machine) writeManyCertificates(count int) {
	m.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	m.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	m.must(err)
	keyText := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	for i := range count {
		name := fmt.Sprintf("site%05d.example.com", i)
		template := &x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
			NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(60 * day),
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		m.must(err)
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		m.writeFile("/etc/haproxy/certs/"+name+".pem", string(text)+string(keyText))
	}
}
