package peernet

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// Every node and every version must derive the same CA, or a rolling upgrade
// splits the cluster. The number was computed once, by this code.
func TestDerivedCAStaysTheSame(t *testing.T) {
	ca, key := caOf(t, keyB, "web")
	const want = "d0586e18304f505907d5003688565b14037709d4ed7d1aba1ad82a6ec27a23df"
	if got := fmt.Sprintf("%x", sha256.Sum256(slices.Concat(ca.RawSubject, ca.RawSubjectPublicKeyInfo))); got != want {
		t.Errorf("CA name and key %s, want %s", got, want)
	}
	if _, other := caOf(t, keyB, "web2"); other.Equal(key) {
		t.Error("two clusters with the same CA key")
	}
}

func caOf(t *testing.T, secret, cluster string) (*x509.Certificate, ed25519.PrivateKey) {
	t.Helper()
	ca, key, err := deriveCA(newSecrets(t, secret).allKeys()[0], cluster)
	if err != nil {
		t.Fatal(err)
	}
	return ca, key
}

func TestNewIdentityRefusesNames(t *testing.T) {
	s, err := ParseSecrets([]byte(keyB))
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", 63)
	if _, err := NewIdentity(s, "-"+long[:31], long); err != nil {
		t.Errorf("longest names: %v", err)
	}
	for _, c := range []struct{ cluster, id, want string }{
		{"", "lb1", `cluster name ""`},
		{"Web", "lb1", `cluster name "Web"`},
		{long[:33], "lb1", "cluster name"},
		{"web", "", `server ID ""`},
		{"web", "lb1|10.0.0.1", "server ID"},
		{"web", "lb1\n", "server ID"},
		{"web", long + "x", "server ID"},
	} {
		_, err := NewIdentity(s, c.cluster, c.id)
		wantError(t, err, c.want)
	}
	_, err = NewIdentity(Secrets{}, "web", "lb1")
	wantError(t, err, "is missing")
}

// TestCertificatesNeverExpire: members whose clocks are years apart accept one another.
func TestCertificatesNeverExpire(t *testing.T) {
	c := newIdentity(t, "web", "lb1-7f3a2c", keyB).credentials.Load()
	cert, err := x509.ParseCertificate(c.leaf.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, clock := range []time.Time{time.Unix(0, 0), time.Now().Add(-24 * time.Hour), time.Now(), time.Now().AddDate(100, 0, 0)} {
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if _, err := cert.Verify(x509.VerifyOptions{
				DNSName: "lb1-7f3a2c.web.buoy", Roots: c.roots, CurrentTime: clock, KeyUsages: []x509.ExtKeyUsage{usage},
			}); err != nil {
				t.Errorf("at %v: %v", clock, err)
			}
		}
	}
}
