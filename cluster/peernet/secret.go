package peernet

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	secretBytes = 32
	maxSecrets  = 8 // each one is another CA for the handshake to try
)

// Secrets are the cluster's secrets, or the operator's own certificates. They prove that a node is a member.
type Secrets struct {
	// The fields are functions, so that fmt cannot print the secrets.
	keys func() [][]byte     // this node signs with the first key, and accepts all keys
	pki  func() *credentials // nil if the credentials are derived from the keys
}

func (s Secrets) allKeys() [][]byte {
	if s.keys == nil {
		return nil
	}
	return s.keys()
}

// GenerateSecret returns a new cluster secret: 32 random bytes in base64.
func GenerateSecret() (string, error) {
	key := make([]byte, secretBytes)
	if _, err := rand.Read(key); err != nil {
		return "", fmt.Errorf("read random bytes: %w", err)
	}
	return base64.StdEncoding.EncodeToString(key), nil
}

// ParseSecrets reads at most eight secrets, one base64 line each. This node uses the first one and accepts all. To
// replace a secret without interruption, add the new one as the second line on every node, then make it the first
// line on every node, and then remove the old one. Errors wrap a [*textfile.Error].
func ParseSecrets(data []byte) (Secrets, error) {
	file := textfile.Private{Name: "cluster secret"}
	text, err := textfile.Decode(data)
	if err != nil {
		return Secrets{}, file.RefuseEncoding(err)
	}
	return parseSecrets(file, text)
}

// LoadSecrets reads the secrets from a file that only this user or root can read. See ParseSecrets.
func LoadSecrets(path string) (Secrets, error) {
	file := textfile.Private{
		Name: "cluster secret", Path: path,
		Create: "copy it from another member, or create one with: (umask 077; buoy keygen > " + path + ")",
	}
	text, err := file.Read()
	if err != nil {
		return Secrets{}, err
	}
	return parseSecrets(file, text)
}

func parseSecrets(file textfile.Private, text string) (Secrets, error) {
	var keys [][]byte
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		key, problem := parseSecret(line)
		if problem != "" {
			return Secrets{}, remedy.Add(file.Errorf(nil, "line %d %s", i+1, problem),
				"copy the file again from another member, or make a new secret for all members with: buoy keygen")
		}
		redact.Remember(line)
		keys = append(keys, key)
	}
	if n := len(keys); n == 0 || n > maxSecrets {
		return Secrets{}, remedy.Add(file.Errorf(nil, "has %d secrets, allowed: 1 to %d", n, maxSecrets), "remove those that no node uses")
	}
	return Secrets{keys: func() [][]byte { return keys }}, nil
}

// parseSecret returns the key in line, or what is wrong with the line. The problem never quotes the line, which is secret.
func parseSecret(line string) (key []byte, problem string) {
	key, err := base64.StdEncoding.Strict().DecodeString(line)
	switch char := textfile.Lookalike(line); {
	case char != "":
		return nil, "contains " + char
	case err != nil:
		return nil, fmt.Sprintf("is not base64 (%d characters, expected the 44 that buoy keygen prints)", len(line))
	case len(key) != secretBytes:
		return nil, fmt.Sprintf("is %d bytes in base64, expected %d", len(key), secretBytes)
	case isGuessable(key):
		return nil, "is guessable (a pattern or a passphrase), expected 32 random bytes"
	}
	return key, ""
}

// isGuessable reports whether a key is not random: it has few distinct bytes, a constant step from byte to byte, or only
// printable text.
func isGuessable(key []byte) bool {
	seen := map[byte]bool{}
	step, text := true, true
	for i, b := range key {
		seen[b] = true
		text = text && b >= ' ' && b <= '~'
		step = step && (i < 2 || b-key[i-1] == key[1]-key[0])
	}
	return len(seen) < 16 || step || text
}

// Equal reports whether both hold the same secrets or certificates.
func (s Secrets) Equal(o Secrets) bool {
	if s.pki == nil || o.pki == nil {
		return s.pki == nil && o.pki == nil && slices.EqualFunc(s.allKeys(), o.allKeys(), bytes.Equal)
	}
	a, b := s.pki(), o.pki()
	return a.roots.Equal(b.roots) && slices.EqualFunc(a.leaf.Certificate, b.leaf.Certificate, bytes.Equal)
}
