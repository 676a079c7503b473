package peernet

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"encoding/hex"
	"slices"
	"strings"
	"unicode"
)

const (
	codeBytes = 16 // the random bytes of a code; a check byte follows them

	// codeLabel keeps the keys derived from a code apart from the keys derived from a secret. It stands in for the cluster
	// name, and no cluster can have this name.
	codeLabel = "\x00invitation"
	// codeCommonName is the name in the certificates of both ends of an invitation.
	codeCommonName = "invitation"
)

// codeEncoding is base 32 without I, L, O and U, which people misread.
var codeEncoding = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// newCode returns 128 random bits, and their text in groups of four characters.
func newCode() (key []byte, text string) {
	key = make([]byte, codeBytes)
	_, _ = rand.Read(key) // never fails
	var groups []string
	for group := range slices.Chunk([]byte(codeEncoding.EncodeToString(append(key, checkByte(key)))), 4) {
		groups = append(groups, string(group))
	}
	return key, strings.Join(groups, "-")
}

// checkByte returns the checksum of a code. With it, a typing error can be told from an unknown code.
func checkByte(key []byte) byte {
	sum := sha256.Sum256(key)
	return sum[0]
}

// WithAddress appends to a code the address (host:port) of a member that accepts the code. The address is neither secret nor
// trusted: the member there has to prove that it knows the code.
func WithAddress(code, address string) string { return code + "@" + address }

// AddressIn returns the address that WithAddress has added to the code; "" if there is none.
func AddressIn(code string) string {
	_, address, _ := strings.Cut(code, "@")
	return strings.TrimSpace(address)
}

// IsCode reports whether text is a well-formed invitation code.
func IsCode(text string) bool {
	_, ok := parseCode(text)
	return ok
}

// parseCode returns the key of a code as people type it: in any case, with O for 0 and I or L for 1, with or without dashes,
// spaces and an address.
func parseCode(text string) (key []byte, ok bool) {
	text, _, _ = strings.Cut(text, "@")
	data, err := codeEncoding.DecodeString(strings.Map(func(r rune) rune {
		r = unicode.ToUpper(r)
		switch {
		case r == 'O':
			return '0'
		case r == 'I' || r == 'L':
			return '1'
		case unicode.IsLetter(r) || unicode.IsDigit(r):
			return r
		}
		return -1
	}, text))
	if err != nil || len(data) != codeBytes+1 {
		return nil, false
	}
	key = data[:codeBytes]
	return key, data[codeBytes] == checkByte(key)
}

// codeProof holds the certificates that both ends derive from a code to prove that they know it. The code itself is never
// sent.
type codeProof struct {
	serverName string // sent in clear, so that the member finds the invitation
	roots      *x509.CertPool
	leaf       *tls.Certificate
}

// deriveProof derives a server name, a certificate authority and a certificate from the key of a code.
func deriveProof(key []byte) (codeProof, error) {
	name, err := hkdf.Key(sha256.New, key, nil, codeLabel+" name", 8)
	if err != nil {
		return codeProof{}, err
	}
	ca, caKey, err := deriveCA(key, codeLabel)
	if err != nil {
		return codeProof{}, err
	}
	cluster := hex.EncodeToString(name)
	proof := codeProof{serverName: dnsName(codeCommonName, cluster), roots: x509.NewCertPool()}
	proof.roots.AddCert(ca)
	proof.leaf, err = issueCertificate(ca, caKey, cluster, codeCommonName)
	return proof, err
}

// tlsConfig returns the TLS configuration for an invitation. The member and the new machine use the same configuration.
func (c codeProof) tlsConfig() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{protoInvite},
		ServerName:             c.serverName,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              c.roots,
		RootCAs:                c.roots,
		Certificates:           []tls.Certificate{*c.leaf},
		SessionTicketsDisabled: true,
	}
}
