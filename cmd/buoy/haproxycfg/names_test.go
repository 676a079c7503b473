package haproxycfg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// FuzzParseSiteName compares the parser with patterns that say the same more plainly.
func FuzzParseSiteName(f *testing.F) {
	hostName := regexp.MustCompile(`^(\*\.)?([a-zA-Z0-9-]+\.)+[a-zA-Z]{2,}$`)
	endings := regexp.MustCompile(`(\.(pem|crt|cer|cert|rsa|ecdsa))+$`)
	const seeds = "a.org *.A-1.org *.org a.org.pem.rsa a.pem a..org .org a.org. a.o a.o1 192.0.2.1 a_b.org ä.org org"
	for seed := range strings.FieldsSeq(seeds) {
		f.Add(seed)
	}
	f.Add(strings.Repeat("a.", 200) + "org")
	f.Fuzz(func(t *testing.T, text string) {
		want := endings.ReplaceAllString(text, "")
		isName := hostName.MatchString(want) && len(want) <= maxNameLength
		if name, ok := parseSiteName(text); ok != isName || (ok && name != want) {
			t.Errorf("%q: %q, %v", text, name, ok)
		}
	})
}

func TestFirstSiteNames(t *testing.T) {
	t.Parallel()
	r := &Running{checkArgs: []string{"-C", "/"}, content: `frontend www
  bind :443 ssl crt /nowhere/b.example.org.pem
  acl site hdr(Host) e.example.org c.example.org d.example.org c.example.org
  acl site ssl_fc_sni a.example.org
  acl other path 0.example.org
`}
	want := []string{"a.example.org", "b.example.org", "c.example.org", "d.example.org"}
	if got := r.ListFirstSiteNames(4); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestOnlyNamesFromRulesAreLimited(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	text.WriteString("frontend www\n")
	for i := range maxHostNames + 10 {
		fmt.Fprintf(&text, "  acl site hdr(host) s%d.example.org s0.example.org\n", i)
	}
	text.WriteString("  bind :443 ssl crt /nowhere/last.example.org.pem\n")
	names := (&Running{checkArgs: []string{"-C", "/"}, content: text.String()}).FindSiteNames(false)
	if _, hasLast := names["last.example.org"]; len(names) != maxHostNames+1 || !hasLast {
		t.Errorf("%d names; that of the certificate is among them: %v", len(names), hasLast)
	}
}
