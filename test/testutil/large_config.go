package testutil

import (
	"fmt"
	"strings"
)

// ConfigShape is a way in which a haproxy.cfg gets large.
type ConfigShape struct {
	Name string
	// head and tail surround many copies of item. In item, %[1]d is the number of the copy.
	head, item, tail string
}

// largeFrontend begins a frontend at a loopback address that nothing else uses.
const largeFrontend = "\nfrontend large\n  bind 127.0.0.9:8099\n"

// ConfigShapes are the shapes of large files. The first two are the most usual.
var ConfigShapes = []ConfigShape{
	{"redirects", largeFrontend, "  http-request redirect location https://www.example.org/new/page-%[1]d code 301 " +
		"if { path /old/page-%[1]d }\n", ""},
	{"host names", largeFrontend, "  http-request redirect prefix https://www.example.org/customers/%[1]d code 301 " +
		"if { hdr(host) -i shop-%[1]d.example.org }\n", ""},
	{"only host names", largeFrontend, "  acl site hdr(host) a%[1]d.example.org b%[1]d.example.org\n", ""},
	{"a long acl", largeFrontend, "  acl bad src 2001:db8::/64 # %[1]d\n", "  tcp-request connection reject if bad\n"},
	{"connection rules", largeFrontend, "  tcp-request connection reject if { src 2001:db8::/64 } # %[1]d\n", ""},
	{"backends", "\n", "backend b%[1]d\n" + strings.Repeat("  server s%[1]d 192.0.2.1:8080 check inter 2s\n", 10), ""},
	{"frontends", "\n", "frontend f%[1]d\n  bind 127.0.0.9:1%04[1]d\n  bind [::1]:1%04[1]d\n  default_backend app\n" +
		strings.Repeat("  http-request redirect location /new/page-%[1]d code 301 if { path /old/%[1]d }\n", 42), ""},
	{"comments", "\n", "# Customer %[1]d has asked for this change of the configuration file.\n", ""},
	{"short lines", largeFrontend, "\n#\n no log\n", ""},
	{"one long line", largeFrontend + "  acl known path", " /%[1]d", "\n"},
}

// Generate returns about size bytes that can be appended to a haproxy.cfg.
func (s ConfigShape) Generate(size int) string {
	var text strings.Builder
	text.WriteString(s.head)
	isNumbered := strings.Contains(s.item, "%")
	for number := 0; text.Len() < size; number++ {
		if isNumbered {
			fmt.Fprintf(&text, s.item, number)
		} else {
			text.WriteString(s.item)
		}
	}
	text.WriteString(s.tail)
	return text.String()
}
