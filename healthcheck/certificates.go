package healthcheck

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"
)

// QueryPID returns the process ID of the HAProxy with this statistics socket; 0 if it does not answer. tcp says that it has a
// frontend in TCP mode.
func QueryPID(ctx context.Context, socket string) (id int, tcp bool) {
	in, _ := askInfo(ctx, socket, showFrontends)
	return in.pid, in.frontends.TCP
}

const timeInCertificate = "Jan _2 15:04:05 2006 MST"

// inCommand escapes a path for the statistics socket.
var inCommand = strings.NewReplacer(`\`, `\\`, " ", `\ `, ";", `\;`)

// Certificates returns the certificates that HAProxy uses, by file, with their names and times only. It returns nil if the
// statistics socket does not show them: that needs level operator.
func Certificates(ctx context.Context, socket string) map[string]*x509.Certificate {
	list, err := ask(ctx, socket, "show ssl cert")
	_, files, shown := strings.Cut(list, "# filename\n")
	if err != nil || !shown {
		return nil
	}
	var commands []string
	for file := range strings.Lines(strings.TrimSpace(files)) {
		commands = append(commands, "show ssl cert "+inCommand.Replace(strings.TrimSpace(file)))
	}
	all := map[string]*x509.Certificate{}
	for some := range slices.Chunk(commands, 20) { // HAProxy reads at most 16 KiB in a line
		reply, err := ask(ctx, socket, strings.Join(some, ";"))
		if err != nil {
			return nil
		}
		for text := range strings.SplitSeq(reply, "\n\n") {
			if file, c := parseCertificate(text); c != nil {
				all[file] = c
			}
		}
	}
	return all
}

// parseCertificate parses the "Name: value" lines of `show ssl cert` with a file. It returns nil if no line of haproxy.cfg
// uses the certificate.
func parseCertificate(text string) (file string, c *x509.Certificate) {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		values[key] = value
	}
	if values["Status"] != "Used" {
		return "", nil
	}
	c = new(x509.Certificate)
	c.NotBefore, _ = time.Parse(timeInCertificate, values["notBefore"])
	c.NotAfter, _ = time.Parse(timeInCertificate, values["notAfter"])
	for name := range strings.SplitSeq(values["Subject Alternative Name"], ", ") {
		if site, ok := strings.CutPrefix(name, "DNS:"); ok {
			c.DNSNames = append(c.DNSNames, site)
		}
	}
	_, name, _ := strings.Cut(values["Subject"], "/CN=")
	c.Subject.CommonName, _, _ = strings.Cut(name, "/")
	return values["Filename"], c
}
