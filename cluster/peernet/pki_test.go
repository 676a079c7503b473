package peernet

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// authority is an operator's CA.
type authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
	pem  []byte
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "load balancers"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour), KeyUsage: x509.KeyUsageCertSign,
	}
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &authority{cert, key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})}
}

// issue writes a certificate with its key, and the CAs to trust. change may be nil.
func (a *authority) issue(t *testing.T, change func(*x509.Certificate), trusted ...*authority) PKI {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "any name"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	if change != nil {
		change(template)
	}
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	f := PKI{CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem"), CAFile: filepath.Join(dir, "ca.pem")}
	write(t, f.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644)
	write(t, f.KeyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}), 0o600)
	var cas []byte
	for _, ca := range append(trusted, a) {
		cas = append(cas, ca.pem...)
	}
	write(t, f.CAFile, cas, 0o644)
	return f
}

func write(t *testing.T, path string, data []byte, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil { // WriteFile is subject to the umask
		t.Fatal(err)
	}
}

func loadPKI(t *testing.T, f PKI) Secrets {
	t.Helper()
	s, err := LoadPKI(f)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func pkiIdentity(t *testing.T, f PKI, cluster, serverID string) *Identity {
	t.Helper()
	id, err := NewIdentity(loadPKI(t, f), cluster, serverID)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestOwnPKI(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	member := pkiIdentity(t, ours.issue(t, nil), "web", "lb1")
	for _, c := range []struct {
		name   string
		client *Identity
		want   string // the dialler's error, "" = accepted
		log    string // the server's log
	}{
		{"a member", pkiIdentity(t, ours.issue(t, nil), "web", "lb2"), "", ""},
		{"another cluster", pkiIdentity(t, ours.issue(t, nil), "db", "lb2"), `it belongs to cluster "web", not "db"`, "it expects another node here, or another cluster"},
		{"another CA", pkiIdentity(t, theirs.issue(t, nil), "web", "lb2"), "has another certificate authority", "it refused our certificate"},
		{
			"another CA, which accepts ours", pkiIdentity(t, theirs.issue(t, nil, ours), "web", "lb2"),
			"refused our certificate: the cluster certificate authority or", "it has another certificate authority",
		},
		{"the derived kind", newIdentity(t, "web", "lb2", keyB), `is not a member of cluster "web"`, "it refused our certificate"},
	} {
		for _, proto := range []string{protoRaft, protoAPI} {
			t.Run(c.name+", "+proto, func(t *testing.T) {
				server := newPort(t, member)
				conn, err := dial(t, newPort(t, c.client), proto, server.addr, "lb1")
				if c.want != "" {
					wantError(t, err, c.want)
					awaitLog(t, server.log, c.log)
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				checkStream(t, conn, accept(t, server.listenerFor(proto)))
			})
		}
	}
	server, client := newPort(t, member), newPort(t, pkiIdentity(t, ours.issue(t, nil), "web", "lb2"))
	var wrong *WrongPeerError
	if _, err := dial(t, client, protoRaft, server.addr, "lb1-old"); !errors.As(err, &wrong) || wrong.Got != "lb1" {
		t.Errorf("%v, want a *WrongPeerError", err)
	}
	if _, err := dial(t, client, protoAPI, server.addr, ""); err != nil {
		t.Errorf("anybody: %v", err)
	}
	server.AllowRaft(func(id string) bool { return id == "lb3" })
	_, err := dial(t, client, protoRaft, server.addr, "lb1")
	wantError(t, err, "refused us: lb2 is not a member of this cluster")

	tomorrow := pkiIdentity(t, ours.issue(t, nil), "web", "lb1")
	tomorrow.now = func() time.Time { return time.Now().Add(2 * time.Hour) }
	_, err = dial(t, client, protoRaft, newPort(t, tomorrow).addr, "lb1")
	wantError(t, err, "our certificate is not valid at this time: renew tls.cert_file")
}

// A renewed certificate leaves connections alone; one of a CA that is trusted no more ends them.
func TestReplaceOwnPKI(t *testing.T) {
	before, after := newAuthority(t), newAuthority(t)
	server := newPort(t, pkiIdentity(t, before.issue(t, nil), "web", "lb1"))
	client := newPort(t, pkiIdentity(t, before.issue(t, nil, after), "web", "lb2"))
	conn, err := dial(t, client, protoRaft, server.addr, "lb1")
	if err != nil {
		t.Fatal(err)
	}
	accepted := accept(t, server.Raft())
	if err := server.Replace(loadPKI(t, before.issue(t, nil, after))); err != nil {
		t.Fatal(err)
	}
	if n := len(server.findStaleConns()); n != 0 {
		t.Errorf("%d connections to close after a renewal", n)
	}
	checkStream(t, conn, accepted)
	if err := server.Replace(loadPKI(t, after.issue(t, nil))); err != nil {
		t.Fatal(err)
	}
	wantEOF(t, conn)
	wantError(t, server.Replace(newSecrets(t, keyB)), "needs a restart of all members")
}

func TestLoadPKIErrors(t *testing.T) {
	ca := newAuthority(t)
	good, other := ca.issue(t, nil), newAuthority(t).issue(t, nil)
	changed := func(change func(*x509.Certificate)) PKI { return ca.issue(t, change) }
	with := func(change func(*PKI)) PKI {
		f := good
		change(&f)
		return f
	}
	copied := func(from string, mode os.FileMode) string {
		data, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "copy.pem")
		write(t, path, data, mode)
		return path
	}
	for _, c := range []struct {
		name  string
		files PKI
		want  []string
	}{
		{"no key", with(func(f *PKI) { f.KeyFile = "/none" }), []string{"tls.key_file /none: does not exist"}},
		{"key for all to read", with(func(f *PKI) { f.KeyFile = copied(f.KeyFile, 0o644) }), []string{"tls.key_file ", "mode 0644", "chmod 600"}},
		{"CA for others to change", with(func(f *PKI) { f.CAFile = copied(f.CAFile, 0o666) }), []string{"tls.ca_file ", "can be changed by group or others (mode 0666", "chmod go-w"}},
		{"CA is a key", with(func(f *PKI) { f.CAFile = f.KeyFile }), []string{"tls.ca_file ", "holds no certificate"}},
		{"another key", with(func(f *PKI) { f.KeyFile = other.KeyFile }), []string{"tls.cert_file " + good.CertFile, "does not match tls.key_file " + other.KeyFile}},
		{"another CA", with(func(f *PKI) { f.CAFile = other.CAFile }), []string{"tls.cert_file ", "is not signed by a certificate in tls.ca_file " + other.CAFile}},
		{"expired", changed(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }), []string{"tls.cert_file ", "valid from", "the clock here says"}},
		{"not yet valid", changed(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }), []string{"tls.cert_file ", "valid from"}},
		{
			"for servers only", changed(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }),
			[]string{"tls.cert_file ", "is not valid for both server and client", "extendedKeyUsage=serverAuth,clientAuth"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := LoadPKI(c.files)
			if _, ok := errors.AsType[*textfile.Error](err); !ok {
				t.Fatalf("%T %v, want a *textfile.Error", err, err)
			}
			for _, want := range c.want {
				wantError(t, err, want)
			}
		})
	}
}

func TestExpiring(t *testing.T) {
	start := time.Now().Truncate(time.Second).Add(-time.Hour)
	yearly := newAuthority(t).issue(t, func(c *x509.Certificate) { c.NotBefore, c.NotAfter = start, start.AddDate(0, 0, 365) })
	id := pkiIdentity(t, yearly, "web", "lb1")
	derived := newIdentity(t, "web", "lb1", keyB)
	for day, want := range map[int]bool{1: false, 328: false, 329: true, 400: true} {
		now := func() time.Time { return start.AddDate(0, 0, day) }
		id.now, derived.now = now, now
		if end, soon := id.Expiring(); soon != want || !end.Equal(start.AddDate(0, 0, 365)) {
			t.Errorf("day %d: until %v, soon %t", day, end, soon)
		}
		if _, soon := derived.Expiring(); soon {
			t.Errorf("day %d: a certificate that we renew is said to expire", day)
		}
	}
}
