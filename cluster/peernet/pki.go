package peernet

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// PKI names the PEM files of an operator's own certificates, which replace the cluster secret.
type PKI struct {
	CertFile string // this node's certificate, followed by intermediate ones
	KeyFile  string // its key, readable only by its owner
	CAFile   string // the authorities whose certificates make a node a member
}

// LoadPKI reads the files and checks that they belong together. Errors wrap a [*textfile.Error].
func LoadPKI(f PKI) (Secrets, error) {
	const create = "write it there in PEM"
	caFile := textfile.Private{Name: "tls.ca_file", Path: f.CAFile, Create: create, Public: true}
	certFile := textfile.Private{Name: "tls.cert_file", Path: f.CertFile, Create: create, Public: true}
	keyFile := textfile.Private{Name: "tls.key_file", Path: f.KeyFile, Create: create}
	var pem [][]byte
	for _, file := range []textfile.Private{caFile, certFile, keyFile} {
		text, err := file.Read()
		if err != nil {
			return Secrets{}, err
		}
		pem = append(pem, []byte(text))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem[0]) {
		return Secrets{}, caFile.Errorf(nil, "holds no certificate, expected one or more in PEM")
	}
	cert, err := tls.X509KeyPair(pem[1], pem[2])
	if err != nil {
		return Secrets{}, certFile.Errorf(err, "does not match tls.key_file %s: %v", f.KeyFile, err)
	}
	rememberKey(string(pem[2]))
	own := &credentials{pki: true, roots: roots, leaf: &cert}
	if err := own.checkOwnCertificate(certFile, f.CAFile); err != nil {
		return Secrets{}, err
	}
	return Secrets{pki: func() *credentials { return own }}, nil
}

// rememberKey has each line of a key in PEM redacted from now on, except the lines that only mark its beginning and
// end.
func rememberKey(pem string) {
	for line := range strings.Lines(pem) {
		if !strings.HasPrefix(line, "-----") {
			redact.RememberLikely(line)
		}
	}
}

// checkOwnCertificate checks this node's certificate as the peers will, both as a server's and as a client's certificate.
func (c *credentials) checkOwnCertificate(file textfile.Private, caFile string) error {
	chain, err := x509.ParseCertificates(slices.Concat(c.leaf.Certificate...))
	now := time.Now()
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err == nil {
			err = checkChain(chain, c.roots, now, usage)
		}
	}
	var (
		unknown x509.UnknownAuthorityError
		invalid x509.CertificateInvalidError
	)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &unknown):
		return remedy.Add(file.Errorf(err, "is not signed by a certificate in tls.ca_file %s", caFile),
			"put intermediate certificates below the node's own in tls.cert_file")
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return remedy.Add(file.Errorf(err, "holds a certificate that is valid from %s to %s, and the clock here says %s",
			formatMinute(invalid.Cert.NotBefore), formatMinute(invalid.Cert.NotAfter), formatMinute(now)), "renew it, or set the clock")
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return remedy.Add(file.Errorf(err, "is not valid for both server and client"),
			"issue it with extendedKeyUsage=serverAuth,clientAuth, or without that extension")
	}
	return file.Errorf(err, "%v", err)
}

// checkChain checks that a chain of certificates, the leaf first, leads to one of the roots. It does not check the names in
// the certificates.
func checkChain(peer []*x509.Certificate, roots *x509.CertPool, at time.Time, usage x509.ExtKeyUsage) error {
	intermediates := x509.NewCertPool()
	for _, cert := range peer[1:] {
		intermediates.AddCert(cert)
	}
	_, err := peer[0].Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return err
}
