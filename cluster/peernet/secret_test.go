package peernet

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	keyA = "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4k="
	keyB = "T1wQ2Vb5y0n8sJrXk3mDfHc7uLz9aGeYpR6iKvNxWoE="
	keyC = "9f0K3xqLr8Vn2ZtJwYbUe5HsMgCd7Ri1PoAkXlQvBz4="
)

func b64(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

func TestParseSecrets(t *testing.T) {
	counting := make([]byte, secretBytes)
	for i := range counting {
		counting[i] = byte(3 * i)
	}
	for _, c := range []struct {
		name, in string
		keys     int
		want     string // words of the error
	}{
		{"one line", keyB, 1, ""},
		{"line feed", keyB + "\n", 1, ""},
		{"CRLF", keyB + "\r\n" + keyC + "\r\n\r\n", 2, ""},
		{"eight", strings.Repeat(keyB+"\n", 8), 8, ""},
		{"nine", strings.Repeat(keyB+"\n", 9), 0, "9 secrets, allowed: 1 to 8"},
		{"only line feeds", "\r\n\n", 0, "0 secrets"},
		{"blank line between", keyB + "\n\n" + keyC, 2, ""},
		{"joined files of Windows", "\ufeff" + keyB + "\r\n\ufeff" + keyC, 2, ""},
		{"zero-width space", keyB + "\n" + keyC + "\u200b", 0, "line 2 contains an invisible character (U+200B)"},
		{"comment", "# ours\n" + keyB, 0, "line 1 is not base64"},
		{"passphrase", "correct horse battery staple", 0, "line 1 is not base64"},
		{"cut short", keyB[:40], 0, "line 1 is 30 bytes in base64, expected 32"},
		{"hex", keyB + "\n" + strings.Repeat("0123456789abcdef", 4), 0, "line 2 is 48 bytes"},
		{"all zero", b64(make([]byte, 32)), 0, "guessable"},
		{"repeated bytes", keyA, 0, "guessable"},
		{"passphrase in base64", b64([]byte("hunter2-hunter3-hunter4-qwertzui")), 0, "guessable"},
		{"counting", b64(counting), 0, "guessable"},
		{"two on a line", keyB + " " + keyC, 0, "line 1 is not base64"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := ParseSecrets([]byte(c.in))
			if c.want == "" {
				if err != nil || len(s.allKeys()) != c.keys {
					t.Fatalf("%d keys, %v; want %d", len(s.allKeys()), err, c.keys)
				}
				return
			}
			wantError(t, err, c.want)
			if _, ok := errors.AsType[*textfile.Error](err); !ok {
				t.Fatalf("%T, want a *textfile.Error", err)
			}
			for line := range strings.Lines(c.in) {
				if l := strings.TrimSpace(line); l != "" && strings.Contains(err.Error(), l) {
					t.Fatalf("the error shows the secret: %v", err)
				}
			}
		})
	}
}

func TestGeneratedSecretsAreAccepted(t *testing.T) {
	a, b := newSecret(t), newSecret(t)
	if a == b {
		t.Fatal("twice the same secret")
	}
	if _, err := ParseSecrets([]byte(a + "\n" + b + "\n")); err != nil {
		t.Fatal(err)
	}
}

// What goes wrong with the file may never suggest to overwrite the secret that the other members have.
func TestLoadSecrets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	_, err := LoadSecrets(path)
	wantError(t, err, "cluster secret "+path+": does not exist; copy it from another member, or create one with: (umask 077; buoy keygen > "+path+")")
	for content, problem := range map[string]string{
		keyB + "\n" + keyC:             "",
		keyB + "\n" + keyA:             "line 2 is guessable",
		"SECRET=" + keyB:               "line 1 is not base64",
		strings.Repeat(keyB+"\n", 365): "is larger than 16 KiB",
	} {
		write(t, path, []byte(content), 0o600)
		_, err := LoadSecrets(path)
		if problem == "" {
			if err != nil {
				t.Error(err)
			}
			continue
		}
		wantError(t, err, "cluster secret "+path+": "+problem)
		if strings.Contains(err.Error(), ">") {
			t.Errorf("%v overwrites the file", err)
		}
	}
}

func TestSecretsAreNeverPrinted(t *testing.T) {
	s, err := ParseSecrets([]byte(keyB))
	if err != nil {
		t.Fatal(err)
	}
	id, err := NewIdentity(s, "web", "lb1")
	if err != nil {
		t.Fatal(err)
	}
	type holder struct {
		Shown  Secrets
		hidden Secrets // fmt cannot call methods here
		id     *Identity
	}
	var printed strings.Builder
	for _, v := range []any{s, &s, holder{s, s, id}, &holder{s, s, id}, id, []Secrets{s}, map[string]Secrets{"a": s}} {
		fmt.Fprintf(&printed, "%v %+v %#v %s %q %x %d\n", v, v, v, v, v, v, v)
		j, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		printed.Write(append(j, '\n'))
	}
	out := printed.String()
	_, caKey := caOf(t, keyB, "web")
	for name, key := range map[string][]byte{"secret": s.allKeys()[0], "CA key": caKey.Seed()} {
		for _, form := range []string{
			b64(key), fmt.Sprintf("%x", key[:8]), string(key[:8]),
			decimals(key[:8]), fmt.Sprintf("%#v", key[:4])[8:20],
		} {
			if strings.Contains(out, form) {
				t.Errorf("%s printed as %q in:\n%s", name, form, out)
			}
		}
	}
}

func FuzzParseSecrets(f *testing.F) {
	for _, seed := range []string{"", keyB, keyA + "\r\n", keyB + "\n" + keyC, "#", "\n\n", strings.Repeat(keyB+"\n", 9)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := ParseSecrets(bytes.Clone(data))
		if err != nil {
			var se *textfile.Error
			if !errors.As(err, &se) || len(s.allKeys()) != 0 {
				t.Fatalf("%v with %d keys", err, len(s.allKeys()))
			}
			return
		}
		if n := len(s.allKeys()); n < 1 || n > maxSecrets {
			t.Fatalf("%d keys", n)
		}
		for i, key := range s.allKeys() {
			if len(key) != secretBytes || isGuessable(key) {
				t.Fatalf("key %d: %d bytes or weak", i, len(key))
			}
			if text, _ := textfile.Decode(data); !strings.Contains(text, b64(key)) {
				t.Fatalf("key %d does not stand in the input", i)
			}
		}
	})
}

// decimals is how fmt prints bytes with %v and %d, without the brackets.
func decimals(b []byte) string { return strings.Trim(fmt.Sprintf("%d", b), "[]") }
