package command

import (
	"net/netip"
	"strings"
	"testing"
)

// TestHolderIsParsedAsPrinted: the name of an instance may look like a secret, or be the value of such a variable.
func TestHolderIsParsedAsPrinted(t *testing.T) {
	t.Setenv("INSTANCE_KEY", "123456789")
	for _, name := range []string{"123456789", strings.Repeat("0f", 32)} {
		p := newProvider(t, Options{Claim: []string{"/bin/true"}, Holder: []string{"/bin/echo", name}})
		if got, err := p.Holder(t.Context(), netip.MustParseAddr("203.0.113.10")); err != nil || got.Instance != name {
			t.Errorf("got %+v, %v; want %s", got, err, name)
		}
	}
}

func TestWrongAnswerOfHolderIsRedacted(t *testing.T) {
	p := newProvider(t, Options{Claim: []string{"/bin/true"}, Holder: []string{"/bin/echo", "token=hush", "is refused"}})
	_, err := p.Holder(t.Context(), netip.MustParseAddr("203.0.113.10"))
	if err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), "is refused") {
		t.Error(err)
	}
}
