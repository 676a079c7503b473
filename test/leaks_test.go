package test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/releases"
	"github.com/buoy-lb/buoy/test/testutil"
)

// Each planted secret is named for its place, and has this prefix. None has a telling form.
const plantedPrefix = "7x-planted-"

var plantedPattern = regexp.MustCompile(plantedPrefix + `[a-z-]*`)

// plantedSettings replace the provider and the checks of a node. The programs fail while the file SHARED/NAME-fails
// exists.
const plantedSettings = `
checks:
  - name: haproxy
    fall: 16
    haproxy: {socket: "SOCKET", monitor: "MONITOR?k=7x-planted-monitor-query"}
  - name: app
    timeout: 5s
    http: {url: "SERVER/app/NODE?k=7x-planted-check-query"}
  - name: script
    timeout: 5s
    command: [SHARED/print-all, script-NODE, -u, "monitor:7x-planted-check-argument"]
ports: [PORT]
hooks:
  notify: [SHARED/print-all, hook, --password, 7x-planted-hook-argument]
alerts: ["file:DIR/alerts"]
log: {level: trace}
`

const plantedCommandProvider = `provider:
  command:
    claim: [SHARED/claim, "{instance}", token=7x-planted-claim-argument]
    holder: [SHARED/holder]
    instance: NODE
    verify_interval: 5s
`

// plantedFiles are the operator's files in SHARED. The scripts print much in their first line, of which buoy shows the
// most.
var plantedFiles = map[string]string{
	"print-all": `#!/bin/sh
dir=$(dirname "$BUOY_TEST_CONFIG")
echo "$@" $API_KEY $(cat "$dir/secret") 7x-planted-mail-password 7x-planted-webhook-path $(cat "$dir/read-token") gave-up >&2
test ! -e "SHARED/$1-fails"
`,
	"claim": `#!/bin/sh -x
token=7x-planted-in-script
: -H "Authorization: Bearer 7x-planted-header" "$2" $API_KEY $token
test ! -e SHARED/claim-fails && echo "$1" >SHARED/holder-is
`,
	"holder": `#!/bin/sh
test -e SHARED/holder-fails && echo "https://me:7x-planted-url-password@api/ holder-refused"
cat SHARED/holder-is 2>/dev/null || true
`,
	"keepalived.conf": `vrrp_script app {
  script "/usr/bin/curl -u monitor:7x-planted-keepalived-check http://127.0.0.1/"
}
vrrp_instance A {
  authentication {
    auth_pass 7x-planted-auth-pass
  }
  track_script {
    app
  }
  notify_fault "/usr/bin/curl https://hooks.slack.com/services/T0/B0/7x-planted-keepalived-hook"
  virtual_ipaddress {
    10.114.0.100
  }
}
`,
}

// plantedSite is a cluster with a secret in each place where an operator can put one, and all that has come out of it.
type plantedSite struct {
	*story
	dir             string
	server          *httptest.Server // the application, and the target of webhooks
	mailServer      string
	mails, webhooks testutil.Buffer
	seen            map[string]string // by its origin
}

// TestE2ENoSecretLeaks makes everything fail once, and searches all that buoy has written or served for the secrets.
func TestE2ENoSecretLeaks(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	// An alert quotes only the first check that fails, so each provider begins with another one.
	for _, c := range []struct{ provider, firstCheck, output, secondCheck string }{
		{"digitalocean", "app-lb1", "/app/lb1", "script-lb2"},
		{"command", "script-lb1", "exit status 1: script-lb1", "app-lb2"},
	} {
		t.Run(c.provider, func(t *testing.T) {
			p := newPlantedSite(t, testutil.Buoy(t), c.provider)
			ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
			defer cancel()
			p.form(ctx)
			p.collectAnswers(ctx, "while all is well")

			p.fail("hook", c.firstCheck)
			p.awaitAlert(ctx, c.output)
			p.must(sandboxtest.WaitState(ctx, p.w, "lb2", view.StateMaster))
			p.fail(c.secondCheck)
			p.must(sandboxtest.WaitState(ctx, p.w, "lb3", view.StateMaster))
			p.w.Node("lb1").HAProxy.Kill()
			if c.provider == "command" {
				p.fail("claim")
				p.must(os.Remove(filepath.Join(p.dir, "holder-is")))
				p.awaitAlert(ctx, "+ token=")
				p.collectAnswers(ctx, "while claim fails")
				p.fail("holder")
				p.awaitLogged(ctx, "holder-refused")
			}
			p.awaitLogged(ctx, "hook failed", "gave-up")
			p.collectAnswers(ctx, "while all fails")
			if !strings.Contains(p.seen["buoy doctor --json on lb1 while all fails"], "/buoy-health") {
				t.Error("the monitor URL has not failed")
			}
			p.collectMistakes(ctx)
			p.collectFiles(ctx)
			p.wantNoSecrets()
		})
	}
}

// TestE2EStoredQueriesAreNotShown: an older release has stored the queries of checks, and all members are upgraded.
func TestE2EStoredQueriesAreNotShown(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	older := filepath.Join(t.TempDir(), "buoy")
	if err := releases.Build(t.Context(), "..", releases.StoringQueries, older); err != nil {
		t.Fatal(err)
	}
	p := newPlantedSite(t, older, "digitalocean")
	ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
	defer cancel()
	p.form(ctx)
	p.fail("app-lb1")
	p.must(sandboxtest.WaitState(ctx, p.w, "lb2", view.StateMaster))
	p.await(ctx, "the older release to store the query", func() bool {
		faults, _ := os.ReadFile(filepath.Join(p.w.Node("lb2").Dir, "data", "faults.json"))
		return strings.Contains(string(faults), plantedPrefix+"check-query")
	})

	// That release must not share a cluster with this one, so all members stop before the first one starts again.
	for _, n := range p.w.Nodes() {
		p.must(n.Daemon.Stop(ctx))
	}
	for _, n := range p.w.Nodes() {
		p.installBinary(n, testutil.Buoy(t))
		p.must(n.StartDaemon(ctx))
	}
	for _, name := range []string{"lb3", "lb2"} {
		n := p.w.Node(name)
		shown := ""
		p.await(ctx, name+" to show the failed check", func() bool {
			shown = ""
			for _, route := range []string{"/", "/status", "/history", "/timeline"} {
				shown += fetchRoute(ctx, n, route)
			}
			return containsAll(shown, "/app/lb1: status 503", `"MASTER"`)
		})
		if found := regexp.MustCompile(`.{0,80}-query`).FindString(shown); found != "" {
			t.Errorf("%s shows %s", name, found)
		}
	}
}

func newPlantedSite(t *testing.T, binary, provider string) *plantedSite {
	t.Helper()
	p := &plantedSite{story: &story{T: t, w: newWorld(t, binary, []int{150, 100, 50}, true)}, dir: t.TempDir(), seen: map[string]string{}}
	p.startServers()
	for name, text := range plantedFiles {
		testutil.WriteFile(t, filepath.Join(p.dir, name), strings.ReplaceAll(text, "SHARED", p.dir), 0o700)
	}
	for _, n := range p.w.Nodes() {
		p.configure(n, provider)
		p.installBinary(n, binary)
	}
	return p
}

// startServers starts the application, which wants its query, and the receivers of webhooks and mails.
func (p *plantedSite) startServers() {
	p.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node, isCheck := strings.CutPrefix(r.URL.Path, "/app/")
		_, err := os.Stat(filepath.Join(p.dir, "app-"+node+"-fails"))
		if !isCheck {
			_, _ = io.Copy(&p.webhooks, r.Body)
		} else if err == nil || r.URL.RawQuery != "k=7x-planted-check-query" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	p.Cleanup(p.server.Close)
	l, err := new(net.ListenConfig).Listen(p.Context(), "tcp", "127.0.0.1:0")
	p.must(err)
	p.mailServer = l.Addr().String()
	mail := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return mailSession{&p.mails}, nil }))
	var running sync.WaitGroup
	running.Go(func() { _ = mail.Serve(l) })
	p.Cleanup(func() { _ = mail.Close(); running.Wait() })
}

// mailSession appends the text of each mail to a buffer, in one line.
type mailSession struct{ mails io.Writer }

func (mailSession) Mail(string, *smtp.MailOptions) error { return nil }
func (mailSession) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (mailSession) Reset()                               {}
func (mailSession) Logout() error                        { return nil }

func (s mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(quotedprintable.NewReader(r))
	fmt.Fprintln(s.mails, strings.Join(strings.Fields(string(text)), " "))
	return err
}

// configure plants the secrets in the files of n.
func (p *plantedSite) configure(n *sandbox.Node, provider string) {
	p.must(n.WriteConfig(sandbox.Settings{Priority: n.Settings.Priority, Timing: "{heartbeat: 2s}"}))
	text, checks, _ := strings.Cut(string(read(p.T, n.ConfigFile())), "\nchecks:")
	token := string(read(p.T, filepath.Join(n.Dir, "do-token")))
	if provider == "command" {
		text, _, _ = strings.Cut(text, "provider:")
		text += plantedCommandProvider
		token = "" // buoy does not read it.
	}
	found := regexp.MustCompile(`socket: (\S+)\s+monitor: (\S+:(\d+)\S+)`).FindStringSubmatch(checks)
	fill := strings.NewReplacer("SOCKET", found[1], "MONITOR", found[2], "PORT", found[3],
		"SERVER", p.server.URL, "SHARED", p.dir, "DIR", n.Dir, "NODE", n.Name)
	testutil.WriteFile(p.T, n.ConfigFile(), fill.Replace(text+plantedSettings), 0o600)
	testutil.WriteFile(p.T, filepath.Join(n.Dir, "read-token"), token, 0o600)
	testutil.WriteFile(p.T, filepath.Join(n.Dir, "alerts"), strings.Join([]string{
		"generic+" + p.server.URL + "/7x-planted-webhook-path?key=7x-planted-webhook-query",
		"generic+http://me:7x-planted-webhook-password@127.0.0.1:1/",
		"smtp://" + p.mailServer + "/?from=buoy@example.com&to=ops@example.com&starttls=no",
		"smtp://me:7x-planted-mail-password@" + p.mailServer + "/?from=buoy@example.com&to=ops@example.com",
	}, "\n"), 0o600)
}

// installBinary makes n run binary, with a secret in its environment.
func (p *plantedSite) installBinary(n *sandbox.Node, binary string) {
	n.Binary = filepath.Join(p.dir, "buoy-"+n.Name)
	script := fmt.Sprintf("#!/bin/sh\nAPI_KEY=7x-planted-environment BUOY_TEST_CONFIG=%s exec %s \"$@\"\n", n.ConfigFile(), binary)
	testutil.WriteFile(p.T, n.Binary, script, 0o700)
}

func (p *plantedSite) form(ctx context.Context) {
	p.Helper()
	p.must(formCluster(ctx, p.story))
	p.must(sandboxtest.WaitState(ctx, p.w, "lb1", view.StateMaster))
}

// fail makes the named programs and checks fail.
func (p *plantedSite) fail(names ...string) {
	for _, name := range names {
		testutil.WriteFile(p.T, filepath.Join(p.dir, name+"-fails"), "", 0o600)
	}
}

func (p *plantedSite) await(ctx context.Context, what string, isDone func() bool) {
	p.Helper()
	p.must(sandboxtest.Poll(ctx, what, func(context.Context) error {
		if !isDone() {
			return fmt.Errorf("not yet; the mails are:\n%s", &p.mails)
		}
		return nil
	}))
}

// awaitAlert waits until a mail and a webhook have the text.
func (p *plantedSite) awaitAlert(ctx context.Context, text string) {
	p.Helper()
	p.await(ctx, "an alert with "+text, func() bool {
		return strings.Contains(p.mails.String(), text) && strings.Contains(p.webhooks.String(), text)
	})
}

// awaitLogged waits until each text is in the log of some node.
func (p *plantedSite) awaitLogged(ctx context.Context, texts ...string) {
	p.Helper()
	p.await(ctx, fmt.Sprintf("the logs to have %q", texts), func() bool {
		logs := ""
		for _, n := range p.w.Nodes() {
			logs += string(read(p.T, n.LogFile()))
		}
		return containsAll(logs, texts...)
	})
}

func containsAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// fetchRoute returns the answer of the HTTP port of n, or the error. Of /events, it returns what comes at once.
func fetchRoute(ctx context.Context, n *sandbox.Node, route string) string {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTPAddress+route, nil)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	var body []byte
	for chunk := make([]byte, 1<<16); err == nil && (route != "/events" || !strings.Contains(string(body), "}\n\n")); {
		var size int
		size, err = answer.Body.Read(chunk)
		body = append(body, chunk[:size]...)
	}
	return string(body)
}

// collectCommand runs a command of buoy, and keeps both of its outputs.
func (p *plantedSite) collectCommand(ctx context.Context, n *sandbox.Node, when, command string) {
	out, err := n.Buoy(ctx, strings.Fields(command)...)
	p.seen[fmt.Sprintf("buoy %s on %s %s", command, n.Name, when)] = fmt.Sprint(out, err)
}

// collectAnswers keeps the answer of each route and the output of each command, on all nodes.
func (p *plantedSite) collectAnswers(ctx context.Context, when string) {
	for _, n := range p.w.Nodes() {
		for _, route := range []string{"/", "/status", "/history", "/timeline", "/events", "/leader", "/master", "/healthz", "/metrics"} {
			p.seen[fmt.Sprintf("%s of %s %s", route, n.Name, when)] = fetchRoute(ctx, n, route)
		}
		for _, command := range []string{
			"status", "status --json", "status --check", "history", "history --json", "leader", "check", "doctor", "doctor --json",
			"hook test fault --yes", "alert test",
		} {
			p.collectCommand(ctx, n, when, command)
		}
	}
}

// collectMistakes keeps what buoy says about files that it cannot use.
func (p *plantedSite) collectMistakes(ctx context.Context) {
	n := p.w.Node("lb3")
	p.collectCommand(ctx, n, "", "convert "+filepath.Join(p.dir, "keepalived.conf"))
	valid := string(read(p.T, n.ConfigFile()))
	for when, mistakes := range map[string]*strings.Replacer{
		"after a change that needs a restart": strings.NewReplacer("claim-argument", "next-claim-argument"),
		"after mistakes in lines with secrets": strings.NewReplacer("{socket:", "{sock:", "{url:", "{stats: 1, url:", "notify:", "notfy:",
			"command: ["+p.dir, "command: [.", "log:", "token: 7x-planted-unknown-key\nlog:"),
	} {
		testutil.WriteFile(p.T, n.ConfigFile(), mistakes.Replace(valid), 0o600)
		for _, command := range []string{"check", "reload", "doctor", "status"} {
			p.collectCommand(ctx, n, when, command)
		}
	}
}

// collectFiles stops the daemons, and keeps their logs, their data directories and the alerts that they have sent.
func (p *plantedSite) collectFiles(ctx context.Context) {
	for _, n := range p.w.Nodes() {
		p.must(n.Daemon.Stop(ctx))
		p.seen[n.LogFile()] = string(read(p.T, n.LogFile()))
		p.must(filepath.WalkDir(filepath.Join(n.Dir, "data"), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				p.seen[path] = string(read(p.T, path))
			}
			return err
		}))
	}
	p.seen["the mails"], p.seen["the webhooks"] = p.mails.String(), p.webhooks.String()
}

func (p *plantedSite) wantNoSecrets() {
	for origin, text := range p.seen {
		found := plantedPattern.FindAllString(text, -1)
		for _, n := range p.w.Nodes() {
			for _, file := range []string{"secret", "do-token"} {
				if strings.Contains(text, strings.TrimSpace(string(read(p.T, filepath.Join(n.Dir, file))))) {
					found = append(found, file)
				}
			}
		}
		if slices.Sort(found); len(found) > 0 {
			p.Errorf("%s: found %q", origin, slices.Compact(found))
		}
	}
}
