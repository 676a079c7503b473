//go:build machines

package systemd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/awstest"
)

// apiNames are the names in the URLs that buoy uses unless it is told others.
var apiNames = []string{"api.digitalocean.com", "api.hetzner.cloud"}

// publicEC2 is the address of awstest.Host. It is public, because buoy takes a private one for a VPC endpoint.
const publicEC2 = "198.51.100.1"

// serveAPI serves h at an address under the names of the clouds' APIs, and returns the certificate that a machine has to trust.
func serveAPI(t *testing.T, address string, h http.Handler) (certificate string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: append([]string{awstest.Host}, apiNames...), IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address+":443")
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.Listener.Close()
	s.Listener = l
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // It would report each probe as a failed handshake.
	s.StartTLS()
	t.Cleanup(s.Close)
	t.Cleanup(s.CloseClientConnections) // A request that gets no answer waits for its client, whose machine has gone.
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// findsAPI makes the names of the APIs lead to the fakes, as a nameserver does, and lets m trust its certificate.
func (m *machine) findsAPI(certificate string) {
	m.t.Helper()
	m.writeFile("/root/cloud.crt", certificate)
	m.run("cat cloud.crt >>/etc/ssl/certs/ca-certificates.crt; rm cloud.crt; echo " + router + " " + strings.Join(apiNames, " ") + " >>/etc/hosts")
	m.run("echo " + publicEC2 + " " + awstest.Host + " >>/etc/hosts")
}
