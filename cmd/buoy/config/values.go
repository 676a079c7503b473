package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

// Each getter below returns the value of one key. If the key is absent, it returns the default. If the value is not
// allowed, it also records a problem.

// value returns what read makes of the value of key. If read returns what is allowed, the value is wrong.
func value[T any](s *section, key string, def T, read func(ast.Node) (value T, allowed string)) T {
	n := s.get(key)
	if n == nil {
		return def
	}
	v, allowed := read(n)
	if allowed != "" {
		s.wrong(key, allowed)
		return def
	}
	return v
}

// elements does the same for each element of a list.
func elements[T any](s *section, key string, read func(ast.Node) (value T, allowed string)) []T {
	nodes, _ := s.list(key)
	var values []T
	for i, n := range nodes {
		v, allowed := read(n)
		if allowed != "" {
			s.fail(at(n), "%s[%d]: found %s; allowed: %s", s.name(key), i, describe(n), allowed)
			continue
		}
		values = append(values, v)
	}
	return values
}

// text returns a string. allowed describes in the error what valid accepts.
func (s *section) text(key, def, allowed string, valid func(string) bool) string {
	return value(s, key, def, func(n ast.Node) (string, string) {
		v, ok := textOf(n)
		switch {
		case !ok && valid(n.GetToken().Value):
			return "", allowed + quoteHint(n)
		case ok && (v == "" && def == "" || valid(v)): // without a default, "" means the same as no key
			return v, ""
		}
		return "", allowed
	})
}

func (s *section) oneOf(key, def string, values ...string) string {
	return s.text(key, def, strings.Join(values, ", "), func(v string) bool { return slices.Contains(values, v) })
}

func (s *section) boolean(key string, def bool) bool {
	return value(s, key, def, func(n ast.Node) (bool, string) {
		switch scalarOf(n) {
		case "true", "True", "TRUE":
			return true, ""
		case "false", "False", "FALSE":
			return false, ""
		}
		return def, "true or false"
	})
}

// integer accepts only plain decimal numbers, because 010 is eight for some YAML parsers and ten for others. The notes
// are appended to the error.
func (s *section) integer(key string, def, lowest, highest int, notes ...string) int {
	return value(s, key, def, func(n ast.Node) (int, string) {
		if v, ok := integerOf(n); ok && v >= lowest && v <= highest {
			return v, ""
		}
		return 0, fmt.Sprintf("a whole number, %d..%d%s", lowest, highest, strings.Join(notes, ""))
	})
}

func (s *section) duration(key string, def, shortest, longest time.Duration, notes ...string) time.Duration {
	return value(s, key, def, func(n ast.Node) (time.Duration, string) {
		v, err := ParseDuration(n.GetToken().Value)
		if _, scalar := n.(ast.ScalarNode); scalar && err == nil && v >= shortest && v <= longest {
			return v, ""
		}
		if err != nil {
			notes = append(notes, "; the units are ms, s, m and h")
		}
		return 0, fmt.Sprintf("a duration with its unit, %s..%s%s", FormatDuration(shortest), FormatDuration(longest), strings.Join(notes, ""))
	})
}

// maxSocketPath is the longest path that fits in sockaddr_un (unix(7)).
const maxSocketPath = 107

func (s *section) socket(key, def string) string {
	return s.text(key, def, fmt.Sprintf("an absolute path of at most %d bytes (the system's limit for a unix socket)", maxSocketPath),
		func(v string) bool { return path.IsAbs(v) && len(v) <= maxSocketPath })
}

// systemd sets this variable to the folder of the files that LoadCredential= names.
const (
	credentialsVariable = "CREDENTIALS_DIRECTORY"
	credentialsPrefix   = "${" + credentialsVariable + "}/"
)

// credential returns the path of a secret file. The default is file in systemd's folder for credentials if there is
// one, else in /etc/buoy.
func (s *section) credential(key, file string) string {
	def := path.Join(cmp.Or(os.Getenv(credentialsVariable), "/etc/buoy"), file)
	allowed := "an absolute path of a file, such as /etc/buoy/" + file + " or " + credentialsPrefix + file
	return s.expand(key, s.text(key, def, allowed, func(v string) bool {
		rest, found := strings.CutPrefix(v, credentialsPrefix)
		return !strings.Contains(rest, "${") && (path.IsAbs(v) || found)
	}))
}

// isCredential reports whether file is in systemd's folder for credentials.
func isCredential(file string) bool {
	dir := os.Getenv(credentialsVariable)
	return dir != "" && path.Dir(file) == path.Clean(dir) || strings.HasPrefix(file, credentialsPrefix)
}

// expand replaces credentialsPrefix in file, the value of key, unless the variable is not set.
func (s *section) expand(key, file string) string {
	rest, found := strings.CutPrefix(file, credentialsPrefix)
	if !found {
		return file
	}
	dir := os.Getenv(credentialsVariable)
	if dir == "" {
		s.warn(s.at(key), "systemd sets it for a unit with LoadCredential=", "%s: %s is not set here, so %s stays as it is",
			s.name(key), credentialsVariable, file)
		return file
	}
	return path.Join(dir, rest)
}

// url returns an http or https URL without user, password and fragment.
func (s *section) url(key, def string) string {
	return s.text(key, def, "a URL such as http://127.0.0.1:80/path, without user and password", isURL)
}

// addrPort returns an IP address with its port, or with port if it has none. It returns the zero AddrPort if the key is
// absent or wrong.
func (s *section) addrPort(key string, port uint16) netip.AddrPort {
	return value(s, key, netip.AddrPort{}, func(n ast.Node) (netip.AddrPort, string) {
		v, ok := textOf(n)
		ap, err := parseAddrPort(v, port)
		if !ok || err != nil {
			return ap, fmt.Sprintf("an IP address with an optional port 1..65535, such as 10.114.0.2:%d or \"[fd00::2]:%d\"", port, port)
		}
		return ap, ""
	})
}

// parseAddrPort reads an IP address with an optional port. fd00::2:7400 is an address, too, but an error here: with a
// port, an IPv6 address needs brackets.
func parseAddrPort(v string, port uint16) (netip.AddrPort, error) {
	withPort := strings.HasSuffix(v, fmt.Sprintf(":%d", port))
	if addr, err := netip.ParseAddr(strings.Trim(v, "[]")); err == nil && !withPort {
		return netip.AddrPortFrom(addr.Unmap(), port), nil
	}
	ap, err := netip.ParseAddrPort(v)
	if err == nil && ap.Port() == 0 {
		err = errors.New("port 0")
	}
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()), err
}

// textOf returns the value of a string. Other scalars need quotes, because the text of `id: 007` or `cluster: true` is
// ambiguous.
func textOf(n ast.Node) (string, bool) {
	t, ok := n.(*ast.StringNode)
	if !ok {
		return "", false
	}
	return t.Value, true
}

// scalarOf returns the text of a number or a boolean, with or without quotes: templates put every value in quotes. It
// returns "" for a list or a mapping.
func scalarOf(n ast.Node) string {
	switch n.(type) {
	case *ast.IntegerNode, *ast.BoolNode, *ast.StringNode:
		return n.GetToken().Value
	}
	return ""
}

func integerOf(n ast.Node) (int, bool) {
	text := strings.TrimPrefix(scalarOf(n), "+")
	v, err := strconv.Atoi(text)
	return v, err == nil && strconv.Itoa(v) == text
}

func quoteHint(n ast.Node) string {
	switch n.(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		return "; put it in quotes to mean text"
	}
	return ""
}

// FormatDuration returns d in its short form: 1h, not 1h0m0s.
func FormatDuration(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}
