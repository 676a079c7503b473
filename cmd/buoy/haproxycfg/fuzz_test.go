package haproxycfg

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// FuzzPropose: whatever the file has, nothing panics, and all old lines stay in their order.
func FuzzPropose(f *testing.F) {
	files, _ := filepath.Glob("testdata/*.cfg") // TestPropose needs them, too
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		text, _, _ := strings.Cut(string(data), mark)
		f.Add(text + "\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := configured(text)
		for _, p := range []Plan{r.Propose(host), r.ProposeBridge(host, []netip.Addr{netip.MustParseAddr("10.114.0.3")})} {
			_, _ = p.String(), p.Corrections()
			rest := p.renderFile()
			for _, l := range strings.SplitAfter(text, "\n") {
				at := strings.Index(rest, l)
				if at < 0 && !strings.Contains(l, signature) {
					t.Fatalf("%q is missing in %q", l, p.renderFile())
				}
				rest = rest[max(at, 0):]
			}
		}
	})
}
