package docs

import (
	"regexp"
	"strings"
	"testing"
)

// TestAllCodesAreListed: findings.md explains each code of a finding.
func TestAllCodesAreListed(t *testing.T) {
	page := read(t, "findings.md")
	codes := regexp.MustCompile(`Code = "(\w+)"`).FindAllStringSubmatch(read(t, "../internal/view/codes.go"), -1)
	if len(codes) == 0 {
		t.Fatal("codes.go has no codes")
	}
	for _, code := range codes {
		if !strings.Contains(page, "`"+code[1]+"`") {
			t.Errorf("findings.md does not list %s", code[1])
		}
	}
}
