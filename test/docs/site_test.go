package docs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/view"
)

// site is the three nodes of the quick start, played by a sandbox.
type site struct {
	*sandbox.Cluster
	path string // PATH, with buoy on it
	home string // where commands are typed
	api  string // the cloud's, for those who ask it without a daemon
}

// newSite starts three nodes and, if formed, makes one cluster of them.
func newSite(ctx context.Context, t *testing.T, binary string, formed bool) *site {
	t.Helper()
	w, err := sandbox.New(ctx, sandbox.Options{Binary: binary, Priorities: []int{110, 105, 100}})
	if errors.Is(err, sandbox.ErrNoHAProxy) {
		t.Skip(err)
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	t.Cleanup(w.Close)
	s := &site{Cluster: w, path: filepath.Dir(binary) + ":" + os.Getenv("PATH"), home: t.TempDir()}
	examples, err := filepath.Abs("../examples")
	check(err)
	check(os.Symlink(examples, filepath.Join(s.home, "examples")))
	endpoint, err := w.Cloud.Start("127.0.0.1:0")
	check(err)
	s.api = endpoint.URL
	for _, n := range w.Nodes() {
		// Patient timers: on a busy machine those of a LAN elect leaders for no reason.
		check(n.WriteConfig(sandbox.Settings{Priority: n.Settings.Priority, Timing: "wan"}))
	}
	check(w.Start(ctx))
	if formed {
		check(w.Form(ctx))
		check(sandboxtest.WaitState(ctx, w, "lb1", view.StateMaster))
		check(sandboxtest.Poll(ctx, "all to be fit", s.allFit))
	}
	return s
}

// allFit wants that every member has reported, and is well.
func (s *site) allFit(ctx context.Context) error {
	status, err := s.Node("lb1").Status(ctx)
	if err != nil {
		return err
	}
	for _, m := range status.Members {
		if !m.Eligible || len(m.Checks) == 0 {
			return fmt.Errorf("%s: %q, %d checks", m.ID, m.Reason, len(m.Checks))
		}
	}
	return nil
}

// names are what a page and the sandbox call the same thing of node n; the longer ones first.
func names(n *sandbox.Node) [][2]string {
	number := strings.TrimPrefix(n.Name, "lb")
	host, _, _ := strings.Cut(n.Address, ":")
	address := fmt.Sprintf("10.114.0.%c", number[0]+1)
	anchor := "10.17.0.10" + number
	return [][2]string{
		{anchor + ":80", n.Anchor + ":8080"},
		{anchor, n.Anchor},
		{address + ":7400", n.Address},
		{"127.0.0.1:7401", n.HTTPAddress},
		{"127.0.0.1:80", host + ":8080"},
		{"http://169.254.169.254/", n.MetadataURL()},
		{address, host},
		{"/run/haproxy/admin.sock", n.Dir + "/haproxy.sock"},
		{"/run/buoy/buoy.sock", n.Socket()},
		{"/var/lib/buoy", n.Dir + "/data"},
		{"/etc/buoy", n.Dir},
	}
}

// run types a command on a node, "" for lb1, and returns what it prints in the pages' words.
func (s *site) run(ctx context.Context, node, command string) (string, error) {
	if node == "" {
		node = "lb1"
	}
	n := s.Node(node)
	if do, ok := services[command]; ok {
		if err := do(ctx, n); err != nil {
			return err.Error() + "\n", err
		}
		return "", nil
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", s.typed(n, command))
	cmd.Dir, cmd.WaitDelay = s.home, time.Second // what it started may outlive it
	token, err := os.ReadFile(filepath.Join(n.Dir, "do-token"))
	if err != nil {
		return "", err
	}
	cmd.Env = append(os.Environ(), "PATH="+s.path, "no_proxy=*", "BUOY_CONFIG="+n.ConfigFile(),
		"DIGITALOCEAN_API_URL="+s.api, "DIGITALOCEAN_ACCESS_TOKEN="+strings.TrimSpace(string(token)))
	out, err := cmd.CombinedOutput()
	return s.shown(string(out)), err
}

// services are the commands of the machine's service manager, which a sandbox has not.
var services = map[string]func(context.Context, *sandbox.Node) error{
	"systemctl start haproxy": func(ctx context.Context, n *sandbox.Node) error { return n.StartHAProxy(ctx) },
	"systemctl stop haproxy":  func(ctx context.Context, n *sandbox.Node) error { return n.HAProxy.Stop(ctx) },
	"systemctl start buoy":    func(ctx context.Context, n *sandbox.Node) error { return n.StartDaemon(ctx) },
	"systemctl stop buoy":     func(ctx context.Context, n *sandbox.Node) error { return n.Daemon.Stop(ctx) },
	"systemctl reload buoy":   func(_ context.Context, n *sandbox.Node) error { n.Daemon.Signal(syscall.SIGHUP); return nil },
	"pkill -9 haproxy":        func(_ context.Context, n *sandbox.Node) error { n.HAProxy.Kill(); return nil },
	"pkill -9 buoy":           func(_ context.Context, n *sandbox.Node) error { n.KillDaemon(); return nil },
}

// typed is a page's command in the sandbox's words, on node n.
func (s *site) typed(n *sandbox.Node, command string) string {
	words := []string{"sudo -u buoy ", "", "sudo ", "", "http://" + sandbox.Address.String() + "/", s.URL}
	for _, node := range append([]*sandbox.Node{n}, s.Nodes()...) { // of two for the same, the first counts
		for _, name := range names(node) {
			words = append(words, name[0], name[1])
		}
	}
	return strings.NewReplacer(words...).Replace(command)
}

// cutWord is the end of a text that was cut to fit a table.
var cutWord = regexp.MustCompile(`\S+…`)

// me is the name of who runs the sandbox.
func me() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "?"
}

// shown is an output in the pages' words.
func (s *site) shown(out string) string {
	words := []string{"run by " + me(), "run by buoy", "cluster sandbox", "cluster web", `"sandbox"`, `"web"`, s.URL, "http://" + sandbox.Address.String() + "/"}
	for _, n := range s.Nodes() {
		for _, name := range names(n) {
			words = append(words, name[1], name[0])
		}
	}
	out = strings.NewReplacer(words...).Replace(out)
	out = cutWord.ReplaceAllStringFunc(out, func(word string) string {
		// How much is left of it depends on the length of the sandbox's name.
		path, dir := strings.TrimSuffix(word, "…"), s.Dir+"/"
		if len(path) > 1 && (strings.HasPrefix(dir, path) || strings.HasPrefix(path, dir)) {
			return "/run/haproxy/admin.s…" // the only path in a table
		}
		return word
	})
	if out != "" && !strings.HasSuffix(out, "\n") {
		out += "\n"
	}
	return table.ReplaceAllStringFunc(out, align)
}

// table is a line of headings and what follows, up to an empty line or the end.
var table = regexp.MustCompile(`(?m)^[A-Z]+(  +[A-Z]+)+\n(.+\n)*`)

// align sets the columns of a table anew: its words have other lengths than in the sandbox.
func align(text string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	columns := 0
	for line := range strings.Lines(text) {
		cells := regexp.MustCompile(`  +`).Split(line, -1)
		if columns = max(columns, len(cells)); len(cells) < columns {
			return text // an empty cell: who knows which
		}
		fmt.Fprint(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // a Builder takes everything
	return b.String()
}
