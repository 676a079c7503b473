package healthcheck

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"
)

// QueryPID returns the process ID of the HAProxy with this statistics socket, or 0 if the socket does not answer. tcp
// reports whether HAProxy has a frontend in TCP mode.
func QueryPID(ctx context.Context, socket string) (id int, tcp bool) {
	in, _ := queryInfo(ctx, socket, showFrontends)
	return in.pid, in.frontends.TCP
}

const certificateTimeLayout = "Jan _2 15:04:05 2006 MST"

// commandEscaper escapes a path for the statistics socket.
var commandEscaper = strings.NewReplacer(`\`, `\\`, " ", `\ `, ";", `\;`)

// Certificates returns the certificates that HAProxy uses, by file, with their names and times only. It returns none if
// the statistics socket does not show them: that needs level operator. It returns an error if HAProxy does not answer.
func Certificates(ctx context.Context, socket string) (map[string]*x509.Certificate, error) {
	list, err := querySocket(ctx, socket, "show ssl cert")
	_, files, shown := strings.Cut(list, "# filename\n")
	if err != nil || !shown {
		return nil, err
	}
	var commands []string
	for file := range strings.Lines(strings.TrimSpace(files)) {
		commands = append(commands, "show ssl cert "+commandEscaper.Replace(strings.TrimSpace(file)))
	}
	all := map[string]*x509.Certificate{}
	for batch := range slices.Chunk(commands, 20) { // HAProxy reads at most 16 KiB in a line
		reply, err := querySocket(ctx, socket, strings.Join(batch, ";"))
		if err != nil {
			return nil, err
		}
		for text := range strings.SplitSeq(reply, "\n\n") {
			if file, c := parseCertificate(text); c != nil {
				all[file] = c
			}
		}
	}
	return all, nil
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
	c.NotBefore, _ = time.Parse(certificateTimeLayout, values["notBefore"])
	c.NotAfter, _ = time.Parse(certificateTimeLayout, values["notAfter"])
	for name := range strings.SplitSeq(values["Subject Alternative Name"], ", ") {
		if site, ok := strings.CutPrefix(name, "DNS:"); ok {
			c.DNSNames = append(c.DNSNames, strings.Clone(site))
		}
	}
	_, name, _ := strings.Cut(values["Subject"], "/CN=")
	name, _, _ = strings.Cut(name, "/")
	c.Subject.CommonName = strings.Clone(name) // Callers keep the names, which must not keep the whole reply in memory.
	return strings.Clone(values["Filename"]), c
}
