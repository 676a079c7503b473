package peernet

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// caLabel separates the derivation of the CA from other uses of the secret. Nodes with another label cannot connect.
const caLabel = "buoy/1 cluster CA\x00"

// Certificates derived from the secret are valid at any time, so that a member with a wrong clock can still connect.
// To invalidate them, replace the secret.
var (
	validFrom  = time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// credentials are the certificates that a node presents and accepts. They are replaced as a whole, so that a handshake never
// mixes old and new certificates.
type credentials struct {
	pki   bool // true for the operator's own certificates, which contain no ServerID
	roots *x509.CertPool
	leaf  *tls.Certificate // this node's certificate
}

// newCredentials returns the credentials of serverID. The first secret signs the node's certificate, and certificates signed
// by any of the secrets are accepted.
func (s Secrets) newCredentials(cluster, serverID string) (*credentials, error) {
	if s.pki != nil {
		return s.pki(), nil
	}
	if len(s.allKeys()) == 0 {
		return nil, errors.New("cluster secret: is missing")
	}
	c := &credentials{roots: x509.NewCertPool()}
	for _, secret := range s.allKeys() {
		ca, key, err := deriveCA(secret, cluster)
		if err != nil {
			return nil, fmt.Errorf("derive the cluster's certificate authority: %w", err)
		}
		c.roots.AddCert(ca)
		if c.leaf != nil {
			continue
		}
		c.leaf, err = issueCertificate(ca, key, cluster, serverID)
		if err != nil {
			return nil, fmt.Errorf("issue our certificate: %w", err)
		}
	}
	return c, nil
}

// deriveCA returns the certificate authority of a secret, with the same key on every node. HKDF is RFC 5869; its
// output is the seed of the Ed25519 key (RFC 8032, section 5.1.5).
func deriveCA(secret []byte, cluster string) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, secret, nil, caLabel+cluster, ed25519.SeedSize)
	if err != nil {
		return nil, nil, err
	}
	key := ed25519.NewKeyFromSeed(seed)
	public := key.Public().(ed25519.PublicKey)
	keyID := sha256.Sum256(public) // the default differs between Go versions
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "buoy cluster CA"},
		SubjectKeyId:          keyID[:20],
		NotBefore:             validFrom,
		NotAfter:              validUntil,
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return nil, nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return cert, key, err
}

// issueCertificate returns a certificate for serverID with a new key.
func issueCertificate(ca *x509.Certificate, caKey ed25519.PrivateKey, cluster, serverID string) (*tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: serverID},
		DNSNames:    []string{dnsName(serverID, cluster), serverName},
		NotBefore:   validFrom,
		NotAfter:    validUntil,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, caKey)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, nil
}

// acceptsChain reports whether the peer's certificates were acceptable at the given time. Callers pass the start of a
// connection, so that the connection is not closed because a certificate has expired since.
func (c *credentials) acceptsChain(peer []*x509.Certificate, at time.Time) bool {
	return checkChain(peer, c.roots, at, x509.ExtKeyUsageAny) == nil
}

// describeTrustRoot names what the members must have in common, for use in an error.
func (c *credentials) describeTrustRoot() string {
	if c.pki {
		return "certificate authority"
	}
	return "secret"
}
