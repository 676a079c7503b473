package haproxycfg

import (
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

var update = flag.Bool("update", false, "write the plans into testdata")

// host is one with DigitalOcean's anchor address. The daemon may open no stats socket but usable.sock.
var host = Host{
	Private: netip.MustParseAddr("10.114.0.2"), LocalAddrs: []netip.Addr{netip.MustParseAddr("10.17.0.5")}, SocketDir: "/run/haproxy",
	CanOpenSocket: func(socket string) bool { return strings.HasSuffix(socket, "/usable.sock") },
}

// configured returns a HAProxy with this configuration.
func configured(text string) *Running {
	return &Running{Path: "/etc/haproxy/haproxy.cfg", content: text}
}

// describe returns what a plan says, as testdata has it.
func describe(p Plan) string {
	var b strings.Builder
	if p.ManualReason != "" {
		fmt.Fprintf(&b, "refused: %s\n", p.ManualReason)
	}
	fmt.Fprintf(&b, "ports %v, monitor %s", p.Ports, p.Monitor)
	if p.Insecure {
		b.WriteString(" (insecure)")
	}
	return b.String() + "\n" + p.String()
}

// mark separates a configuration from the plan for it.
const mark = "\n# ---- plan ----\n"

// TestPropose compares the plans for the files of testdata with what stands below each.
func TestPropose(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.cfg")
	if err != nil || len(files) == 0 {
		t.Fatal("no testdata: ", err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			text, want, _ := strings.Cut(string(data), mark)
			p := configured(text + "\n").Propose(host)
			got := describe(p)
			if *update {
				if err := os.WriteFile(path, []byte(text+mark+got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
			if again := configured(p.renderFile()).Propose(host); len(again.Added) > 0 {
				t.Errorf("a second run adds more:\n%v", again)
			}
			wantOnlyAdded(t, text+"\n", "\n")
			wantOnlyAdded(t, text, "\n")
			wantOnlyAdded(t, strings.ReplaceAll(text, "\n", "\r\n")+"\r\n", "\r\n")
			wantOnlyAdded(t, strings.ReplaceAll(text, "\n", "\r\n"), "\r\n")
		})
	}
}

// wantOnlyAdded compares the new file, without the added lines, with the old one, whose lines end with end.
func wantOnlyAdded(t *testing.T, old, end string) {
	t.Helper()
	p := configured(old).Propose(host)
	lines, added := strings.Split(p.renderFile(), end), p.Added
	lines = slices.DeleteFunc(lines, func(l string) bool {
		if len(added) == 0 || strings.TrimLeft(l, " \t") != added[0].Text {
			return false
		}
		added = added[1:]
		return true
	})
	if got := strings.Join(lines, end); got != old || len(added) > 0 {
		t.Errorf("without the added lines: %q\nwant: %q\nmissing: %v", got, old, added)
	}
}

// TestSkippedBranch: the ports of a block that HAProxy has skipped are no ports of the site.
func TestSkippedBranch(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	open, closed := l.Addr().(*net.TCPAddr).Port, testutil.FreePort(t).Port()
	r := configured(fmt.Sprintf(`frontend site
  .if defined(BEHIND_A_CDN)
  bind :%d
  .else
  bind :%d
  .endif
  default_backend app
backend app
  server one 192.0.2.11:8080
`, closed, open))
	r.PID = os.Getpid()
	if got := r.Propose(host).Ports; !slices.Equal(got, []uint16{uint16(open)}) {
		t.Errorf("ports %v, want %d without %d", got, open, closed)
	}
}

func TestLinesOfTheFileStayText(t *testing.T) {
	r := &Running{content: common + "frontend w\x1b[2Jw\n  bind :80 # \x1b]0;title\a\n  default_backend app\n"}
	shown := r.Propose(Host{Private: netip.MustParseAddr("10.114.0.2"), CanOpenSocket: func(string) bool { return true }}).String()
	if strings.ContainsAny(shown, "\x1b\a") || !strings.Contains(shown, "title") {
		t.Errorf("%q", shown)
	}
}
