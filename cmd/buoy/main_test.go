package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"buoy": main, "buoy-acme": acmeMain})
}

// TestScripts runs commands as an operator would, with real daemons and a fake cloud.
func TestScripts(t *testing.T) { runScripts(t, "testdata") }

// TestTextScripts does the same for the many commands that only read files and print text.
func TestTextScripts(t *testing.T) {
	testutil.SlowWithRace(t)
	runScripts(t, "testdata/text")
}

// TestSlowScripts does the same for commands that wait for seconds, or need other programs.
func TestSlowScripts(t *testing.T) {
	testutil.Slow(t)
	runScripts(t, "testdata/slow")
}

// TestE2EScripts does the same for commands that need several daemons and more time.
func TestE2EScripts(t *testing.T) {
	testutil.Slow(t)
	runScripts(t, "testdata/e2e")
}

func runScripts(t *testing.T, dir string) {
	t.Helper()
	web, public := testutil.FreePort(t).Port(), testutil.FreePort(t).Port() // the same for all nodes, as on real machines
	testutil.UseCommonUmask()
	haproxy := testutil.HAProxyPath(t)
	testscript.Run(t, testscript.Params{
		Dir: dir,
		Setup: func(env *testscript.Env) error {
			env.Setenv("GORACE", "atexit_sleep_ms=0") // or each command sleeps for a second when it exits
			env.Values[ec2Key{}] = awstest.New()
			env.Setenv("haproxy", haproxy)
			env.Setenv("web", fmt.Sprint(web))
			env.Setenv("http", fmt.Sprint(public))
			return nil
		},
		RequireUniqueNames:  true,
		RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exit": cmdExit, "until": cmdUntil, "get": cmdGet, "sub": cmdSub,
			"nodes": cmdNodes, "service": cmdService, "notify": cmdNotify,
			"account": cmdAccount, "holder": cmdHolder, "writes": cmdWrites, "refuse": cmdRefuse, "busy": cmdBusy,
			"hcloud": cmdHcloud, "acme": cmdAcme, "zenith": cmdZenith, "ec2": cmdEC2,
			"webhook": cmdWebhook, "appendto": cmdAppend, "recipe": cmdRecipe,
			"redeem": cmdRedeem, "reserve": cmdReserve,
		},
		Condition: func(cond string) (bool, error) {
			switch cond {
			case "root":
				return os.Geteuid() == 0, nil
			case "chown":
				return testutil.CheckPrivileges(testutil.GiveFilesAway) == nil, nil
			}
			return false, fmt.Errorf("unknown condition %q", cond)
		},
	})
}

// cmdExit runs a command and requires an exit code: exit 2 buoy nonsense.
func cmdExit(ts *testscript.TestScript, _ bool, args []string) {
	got, err := 0, ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(got) != args[0] {
		ts.Fatalf("exit code %d, want %s", got, args[0])
	}
}

// cmdUntil repeats a command until its stdout has all texts before the --, with any exit code. Without texts, it
// repeats until the command succeeds: until MASTER -- buoy status.
func cmdUntil(ts *testscript.TestScript, _ bool, args []string) {
	split := slices.Index(args, "--")
	texts, command := args[:split], args[split+1:]
	testutil.Eventually(scriptTest{ts}, strings.Join(args, " "), func(context.Context) error {
		err := ts.Exec(command[0], command[1:]...)
		out := ts.ReadFile("stdout")
		if len(texts) > 0 {
			err = missing(out, texts)
		}
		if err != nil {
			return fmt.Errorf("%w\n%s%s", err, out, ts.ReadFile("stderr"))
		}
		return nil
	})
}

// scriptTest lets a script wait with testutil.Eventually.
type scriptTest struct{ *testscript.TestScript }

// Helper does nothing: a script's failure names the line of the script.
func (scriptTest) Helper() {}

func missing(out string, texts []string) error {
	for _, text := range texts {
		if !strings.Contains(out, text) {
			return fmt.Errorf("no %q in stdout", text)
		}
	}
	return nil
}

// cmdGet requires a status code and a prefix of the body: get 200 http://... prefix.
func cmdGet(ts *testscript.TestScript, _ bool, args []string) {
	client := http.Client{Timeout: 10 * time.Second}
	resp, err := client.Get(args[1])
	ts.Check(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	ts.Check(err)
	if strconv.Itoa(resp.StatusCode) != args[0] || !strings.HasPrefix(string(body), strings.Join(args[2:], " ")) {
		ts.Fatalf("%s: %s %q, want %q", args[1], resp.Status, body, args[0])
	}
}

// cmdSub replaces text in a file: sub FILE OLD NEW. \n in NEW starts a new line.
func cmdSub(ts *testscript.TestScript, _ bool, args []string) {
	text := ts.ReadFile(args[0])
	if !strings.Contains(text, args[1]) {
		ts.Fatalf("no %q in %s", args[1], args[0])
	}
	text = strings.ReplaceAll(text, args[1], strings.ReplaceAll(args[2], `\n`, "\n"))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o600))
}

// cmdAppend appends files to the first one: appendto FILE MORE.
func cmdAppend(ts *testscript.TestScript, _ bool, args []string) {
	text := ts.ReadFile(args[0])
	for _, more := range args[1:] {
		text += ts.ReadFile(more)
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o600))
}

// cmdRecipe runs commands from a document in the script's directory: recipe DOCUMENT TEXT runs the only block that
// contains TEXT.
func cmdRecipe(ts *testscript.TestScript, _ bool, args []string) {
	document, err := os.ReadFile(args[0])
	ts.Check(err)
	var found []string
	for _, block := range strings.Split(string(document), "\n```sh\n")[1:] {
		if block, _, _ = strings.Cut(block, "\n```\n"); strings.Contains(block, args[1]) {
			found = append(found, block)
		}
	}
	if len(found) != 1 {
		ts.Fatalf("%d blocks of %s hold %q, want one", len(found), args[0], args[1])
	}
	ts.Check(ts.Exec("sh", "-ec", found[0]))
}

// cmdWebhook appends what is posted to the URL in the variable WEBHOOK to the file webhook.log, one line each.
func cmdWebhook(ts *testscript.TestScript, _ bool, _ []string) {
	log, err := os.Create(ts.MkAbs("webhook.log"))
	ts.Check(err)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(log, "%s\n", body)
	}))
	ts.Defer(func() { s.Close(); _ = log.Close() })
	ts.Setenv("WEBHOOK", s.URL)
}

// testCluster is a fake cloud and the folders of some nodes.
type testCluster struct {
	cloud    *dotest.Server
	services map[string]*service
	manager  *net.UnixConn
}

// service replaces a node's HAProxy: a port that accepts connections or not.
type service struct {
	address  string
	listener net.Listener
}

const floatingIP = "203.0.113.10"

// clusters by the script's working directory; scripts run in parallel.
var clusters = struct {
	ch chan map[string]*testCluster
}{func() chan map[string]*testCluster {
	ch := make(chan map[string]*testCluster, 1)
	ch <- map[string]*testCluster{}
	return ch
}()}

func clusterOf(ts *testscript.TestScript) *testCluster {
	all := <-clusters.ch
	defer func() { clusters.ch <- all }()
	return all[ts.Getenv("WORK")]
}

// Each script has its own loopback network, because all members listen on port 7400. The first network is random, so that
// several test processes can run at the same time.
var (
	firstNetwork = rand.Int64N(networks)
	usedNetworks atomic.Int64
)

const networks = 250 * 250

// nextNetwork returns the first three octets of a network that no other script of this process uses, such as "127.3.14.".
func nextNetwork() string {
	n := (firstNetwork + usedNetworks.Add(1)) % networks
	return fmt.Sprintf("127.%d.%d.", 1+n/250, n%250)
}

// cmdNodes creates nodes: nodes lb1 lb2. Each has a folder of its name with buoy.yaml, secret and token, a droplet, and
// its own loopback addresses. The variables lb1 (for port 7400 of the members, which people need not type), lb1_http and so
// on hold the addresses; web and http are the ports of the services and of the public pages.
func cmdNodes(ts *testscript.TestScript, _ bool, args []string) {
	w := &testCluster{cloud: dotest.New(dotest.Options{Latency: dotest.Fixed(20 * time.Millisecond)}), services: map[string]*service{}}
	ts.Defer(w.close)
	all := <-clusters.ch
	all[ts.Getenv("WORK")] = w
	clusters.ch <- all
	endpoint, err := w.cloud.Start("127.0.0.1:0")
	ts.Check(err)
	ts.Setenv("api", endpoint.URL)
	ts.Check(w.cloud.AddReservedIP(netip.MustParseAddr(floatingIP), "nyc3", 0))
	secret, err := peernet.GenerateSecret()
	ts.Check(err)
	network := nextNetwork()
	for i, name := range args {
		droplet, host := 1001+i, network+strconv.Itoa(i+1)
		w.cloud.AddDroplet(dotest.Droplet{ID: droplet, Name: name, Region: "nyc3", AnchorIPv4: netip.MustParseAddr(host), PrivateIPv4: netip.MustParseAddr(host)})
		token := fmt.Sprintf("dop_v1_%064d", droplet)
		w.cloud.AddToken(name, token, dotest.AssignScopes()...)
		metadata, err := w.cloud.StartMetadata(droplet, "127.0.0.1:0")
		ts.Check(err)
		s := &service{address: host + ":" + ts.Getenv("web")}
		w.services[name] = s
		ts.Check(s.up())
		dir := ts.MkAbs(name)
		ts.Check(os.MkdirAll(dir, 0o700))
		files := map[string]string{"secret": secret + "\n", "token": token + "\n", "buoy.yaml": nodeConfig(ts, name, host, endpoint.URL, metadata.URL, 150-10*i)}
		for file, text := range files {
			ts.Check(os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
		ts.Setenv(name, host)
		ts.Setenv(name+"_http", "http://"+host+":"+ts.Getenv("http"))
	}
}

// cmdReserve adds a reserved IP to the cloud of the nodes: reserve 203.0.113.11.
func cmdReserve(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(clusterOf(ts).cloud.AddReservedIP(netip.MustParseAddr(args[0]), "nyc3", 0))
}

// cmdHcloud creates a Hetzner Cloud project with an unassigned floating IPv4 and IPv6: hcloud. $HCLOUD_API is the URL
// of its API, $HCLOUD_METADATA that of server 101's metadata service. The token is in the file hcloud-token.
func cmdHcloud(ts *testscript.TestScript, _ bool, _ []string) {
	project := hetznertest.New()
	project.SetLatency(20 * time.Millisecond)
	project.AddToken("lb1", "hcloud-secret")
	project.AddServer(101)
	project.AddFloatingIP(netip.MustParsePrefix(floatingIP+"/32"), 0)
	project.AddFloatingIP(netip.MustParsePrefix("2001:db8:0:1::/64"), 0)
	for name, handler := range map[string]http.Handler{"HCLOUD_API": project.API(), "HCLOUD_METADATA": project.Metadata(101)} {
		s := httptest.NewServer(handler)
		ts.Defer(s.Close)
		ts.Setenv(name, s.URL)
	}
	ts.Check(os.WriteFile(ts.MkAbs("hcloud-token"), []byte("hcloud-secret\n"), 0o600))
}

// nodeConfig returns a configuration with long timers. With those of a LAN, a busy machine would elect leaders without
// a reason, and the scripts check the reason of each move.
func nodeConfig(ts *testscript.TestScript, name, host, api, metadata string, priority int) string {
	return fmt.Sprintf(`cluster: web
node: {id: %[1]s, listen: "%[3]s:7400", data_dir: %[2]s/data}
secret_file: %[2]s/secret
socket: %[2]s/sock
http: "%[3]s:%[9]s"
priority: %[6]d
timing: wan
floating_ips: [%[7]s]
provider:
  digitalocean:
    token_file: %[2]s/token
    api_url: %[4]s
    metadata_url: %[5]s
    verify_interval: 5s
checks:
  - {name: service, tcp: {address: "%[3]s:%[8]s"}, interval: 50ms}
`, name, ts.MkAbs(name), host, api, metadata, priority, floatingIP, ts.Getenv("web"), ts.Getenv("http"))
}

// cmdService stops or starts a node's service: service lb1 down.
func cmdService(ts *testscript.TestScript, _ bool, args []string) {
	s := clusterOf(ts).services[args[0]]
	if args[1] == "up" {
		ts.Check(s.up())
		return
	}
	ts.Check(s.listener.Close())
}

// cmdNotify simulates the service manager. After notify listen, notify TEXT waits for a daemon's message that begins
// with TEXT. Other messages block the daemon until notify close.
func cmdNotify(ts *testscript.TestScript, _ bool, args []string) {
	w := clusterOf(ts)
	switch args[0] {
	case "close":
		ts.Check(w.manager.Close())
		return
	case "listen":
		path := ts.MkAbs("notify")
		c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
		ts.Check(err)
		ts.Defer(func() { _ = c.Close() }) // again, perhaps
		ts.Setenv("NOTIFY_SOCKET", path)
		// The daemon would otherwise ask the real systemd about the unit in which the tests run.
		ts.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+ts.MkAbs("no-bus"))
		w.manager = c
		return
	}
	ts.Check(w.manager.SetReadDeadline(time.Now().Add(60 * time.Second)))
	buf := make([]byte, 1024)
	for said := ""; !strings.HasPrefix(said, args[0]); {
		n, err := w.manager.Read(buf)
		ts.Check(err)
		said, _, _ = strings.Cut(string(buf[:n]), "\n")
	}
}

func (s *service) up() (err error) {
	s.listener, err = net.Listen("tcp", s.address)
	if err != nil {
		return err
	}
	go func(l net.Listener) {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}(s.listener)
	return nil
}

func (w *testCluster) close() {
	for _, s := range w.services {
		_ = s.listener.Close()
	}
	w.cloud.Close()
}
