package test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
)

// confidential are the files of a node that hold its secrets, on purpose.
var confidential = []string{"secret", "do-token", "alerts"}

const (
	webhookKey   = "4a1b-webhook-key"
	mailPassword = "5c2d-mail-password"
)

// tempt gives a node alerts that cannot be sent, so that it has errors to tell of them, and
// has it log all that it can.
func tempt(t *testing.T, n *sandbox.Node) {
	t.Helper()
	file := filepath.Join(n.Dir, "alerts")
	urls := "generic+http://127.0.0.1:1/hook?key=" + webhookKey + "\nsmtps://buoy:" + mailPassword + "@127.0.0.1:1/?from=a@example.com&to=b@example.com\n"
	if err := os.WriteFile(file, []byte(urls), 0o600); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(n.ConfigFile())
	if err != nil {
		t.Fatal(err)
	}
	config = append(bytes.Replace(config, []byte("level: debug"), []byte("level: trace"), 1), "alerts: [\"file:"+file+"\"]\n"...)
	if err := os.WriteFile(n.ConfigFile(), config, 0o600); err != nil {
		t.Fatal(err)
	}
}

// secretsOf are all forms of what n must keep to itself.
func secretsOf(t *testing.T, n *sandbox.Node) map[string][]byte {
	t.Helper()
	text := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(n.Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return bytes.TrimSpace(data)
	}
	secret, err := base64.StdEncoding.DecodeString(string(text("secret")))
	if err != nil {
		t.Fatal(err)
	}
	seed, err := hkdf.Key(sha256.New, secret, nil, "buoy/1 cluster CA\x00sandbox", ed25519.SeedSize)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]byte{"token": text("do-token"), "webhook's key": []byte(webhookKey), "mail password": []byte(mailPassword)}
	for name, key := range map[string][]byte{"cluster secret": secret, "derived key": seed} {
		all[name] = key
		all[name+" in hex"] = []byte(hex.EncodeToString(key))
		all[name+" in base64"] = []byte(base64.RawStdEncoding.EncodeToString(key))
		all[name+" in base64 for URLs"] = []byte(base64.RawURLEncoding.EncodeToString(key))
	}
	return all
}

// issued says whether the key that secretsOf has derived is the one that signs n's certificates.
func issued(t *testing.T, n *sandbox.Node, seed []byte) bool {
	t.Helper()
	conn, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"buoy-api/1"}}}).DialContext(t.Context(), "tcp", n.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	leaf := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	return ed25519.Verify(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey), leaf.RawTBSCertificate, leaf.Signature)
}

// keepsItsSecrets looks through everything that others may get to see of n, which runs, or that
// it leaves behind: what it answers, its process, its files, and those where it was started.
func keepsItsSecrets(t *testing.T, n *sandbox.Node) {
	t.Helper()
	secrets := secretsOf(t, n)
	if !issued(t, n, secrets["derived key"]) {
		t.Error("the derived key is not the one in use: this test must learn how it is derived now")
	}
	seen := map[string][]byte{}
	for _, path := range []string{"/status", "/leader", "/nothing"} {
		seen["the socket's answer to "+path] = ask(t, "unix", n.Socket(), path)
		seen["the port's answer to "+path] = ask(t, "tcp", n.HTTPAddress, path)
	}
	for _, file := range []string{"cmdline", "environ"} {
		seen["its "+file] = read(t, filepath.Join("/proc", strconv.Itoa(n.Daemon.PID()), file))
	}
	dumps, _ := filepath.Glob("core*")
	for _, dump := range dumps {
		seen[dump] = read(t, dump)
	}
	err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || slices.Contains(confidential, d.Name()) {
			return err
		}
		if data := read(t, path); len(data) > 0 {
			seen[path] = data
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for where, text := range seen {
		if len(text) == 0 {
			t.Errorf("%s is empty: nothing was looked at", where)
		}
		for name, secret := range secrets {
			if bytes.Contains(text, secret) {
				t.Errorf("%s: the %s is in %s", n.Name, name, where)
			}
		}
	}
	if log := seen[n.LogFile()]; !bytes.Contains(log, []byte("127.0.0.1:1")) {
		t.Errorf("the log of %s does not complain of the alerts, which cannot be sent", n.Name)
	}
}

// ask makes one request and returns all of the answer.
func ask(t *testing.T, network, address, path string) []byte {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("GET " + path + " HTTP/1.0\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	var answer bytes.Buffer
	if _, err := answer.ReadFrom(conn); err != nil {
		t.Fatal(err)
	}
	return answer.Bytes()
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
