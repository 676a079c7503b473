package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrp"
	"github.com/buoy-lb/buoy/test/testutil"
)

// fakeMachine is lb1 on an own network, with a daemon, a systemd and a doctor in memory. Its files and its HAProxy are real.
type fakeMachine struct {
	t             *testing.T
	dir           string
	inCloud       bool             // a cloud that buoy does not know answers
	status        *view.Status     // nil: the daemon does not run
	actions       []string         // all that setup has asked of systemd and of the daemon
	errors        map[string]error // by the beginning of an action
	faults        []fault
	nextStatuses  []view.Status // what the daemon answers before it answers with status again
	bridged       bool          // the cluster that it joins uses the bridge
	size          int           // of that cluster after the join
	partnerHasKey bool          // the second of two members has `pair: true`

	addresses []netip.Prefix // of eth0
	// otherCards has the own address of each further interface. If it is nil, each name stands for eth0.
	otherCards  map[string]netip.Prefix
	hasNoRouter bool
	firewall    hostcheck.Firewall
	keepaliveds []vrrp.Keepalived // those that run

	shared string         // the configuration that it gets with a code
	kind   clouds.Cloud   // the zero Cloud unless the test puts it into a known cloud
	place  assigner.Place // in that cloud

	haproxy *os.Process // nil: it is stopped
	port    uint16      // of its site
}

// fault is a finding of the doctor, from one action until another; "" stands for always, and for never.
type fault struct {
	doctor.Finding
	from, until string
	lingers     int // how many examinations still find it after until
}

func newFakeMachine(t *testing.T) *fakeMachine {
	t.Helper()
	dir, err := os.MkdirTemp("", "setup") // t.TempDir is too long for the path of a socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	own := []netip.Prefix{netip.MustParsePrefix("10.114.0.2/24")}
	return &fakeMachine{t: t, dir: dir, size: 3, shared: sharedConfig, errors: map[string]error{}, addresses: own}
}

// newFakeMember returns a machine that is one of three members, and whose files fit each other.
func newFakeMember(t *testing.T) *fakeMachine {
	t.Helper()
	f := newFakeMachine(t)
	f.port = testutil.FreePort(t).Port()
	f.write("buoy.yaml", f.expand(memberConfig))
	f.becomeMember(3)
	return f
}

const (
	sharedConfig = "cluster: web\nfloating_ips: [10.114.0.100]\nprovider: {layer2: {interface: eth0}}\n"
	memberConfig = sharedConfig + `node: {id: lb1, listen: 10.114.0.2}
checks:
  - haproxy:
      socket: DIR/admin.sock
      monitor: http://127.0.0.1:PORT/buoy-health  # the site
      monitor_optional: true
ports: [PORT]
`
	monitorLine = "  monitor-uri /buoy-health\n"
	siteConfig  = `global
  stats socket DIR/admin.sock
defaults
  mode http
  timeout connect 1s
  timeout client 1m
  timeout server 1m
frontend www
  bind :PORT
  http-request return status 200
`
)

func (f *fakeMachine) expand(text string) string {
	return strings.NewReplacer("DIR", f.dir, "PORT", fmt.Sprint(f.port)).Replace(testutil.WithQuickStart(f.t, text))
}

func (f *fakeMachine) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fakeMachine) write(name, text string) {
	f.t.Helper()
	testutil.WriteFile(f.t, f.path(name), text, 0o640)
}

// read returns the text of a file; "" if it is missing.
func (f *fakeMachine) read(name string) string {
	text, _ := os.ReadFile(f.path(name))
	return string(text)
}

// startHAProxy starts a HAProxy with this configuration.
func (f *fakeMachine) startHAProxy(text string) {
	f.t.Helper()
	if f.port == 0 {
		f.port = testutil.FreePort(f.t).Port()
	}
	f.write("haproxy.cfg", f.expand(text))
	cmd := exec.Command(testutil.HAProxyPath(f.t), "-W", "-f", f.path("haproxy.cfg"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // A master that starts loses other signals.
		_ = cmd.Wait()
	})
	f.haproxy = cmd.Process
	testutil.AwaitHAProxy(f.t, f.path("admin.sock"))
}

func (f *fakeMachine) findHAProxy() (*haproxycfg.Running, error) {
	if f.haproxy == nil {
		return nil, errStopped
	}
	r, err := haproxycfg.FindByPID(f.haproxy.Pid)
	if err != nil {
		return nil, err
	}
	r.Reload = func(context.Context) error {
		return errors.Join(f.act("reload HAProxy"), f.haproxy.Signal(syscall.SIGUSR2))
	}
	r.Messages = func(context.Context, time.Time) string { return "" }
	return r, nil
}

// act records an action, and returns the error that the test has chosen for it.
func (f *fakeMachine) act(format string, args ...any) error {
	action := fmt.Sprintf(format, args...)
	f.actions = append(f.actions, action)
	for beginning, err := range f.errors {
		if strings.HasPrefix(action, beginning) {
			return err
		}
	}
	return nil
}

func (f *fakeMachine) systemctl(_ context.Context, args ...string) error {
	command := strings.TrimPrefix(strings.Join(args, " "), "--quiet ")
	if command == "is-active --quiet keepalived" {
		return errors.New("inactive")
	}
	if command == "enable --now buoy.service" && f.status == nil {
		f.status = &view.Status{Self: "lb1", Cluster: "web"}
	}
	return f.act("%s", command)
}

func (f *fakeMachine) examine(context.Context, string, string) ([]doctor.Finding, error) {
	found := []doctor.Finding{{Check: "clock", State: doctor.OK}, {Check: "cloud", State: doctor.Skipped}}
	for i, x := range f.faults {
		hasBegun := x.from == "" || slices.Contains(f.actions, x.from)
		isOver := slices.Contains(f.actions, x.until)
		if isOver && x.lingers > 0 {
			f.faults[i].lingers--
			isOver = false
		}
		if hasBegun && !isOver {
			found = append(found, x.Finding)
		}
	}
	return found, nil
}

// becomeMember makes the daemon a member of a cluster of this size, in which all is well.
func (f *fakeMachine) becomeMember(size int) {
	f.status = &view.Status{Self: "lb1", Cluster: "web", Raft: view.Raft{Leader: "lb1", Voters: size}}
	f.status.Addresses = []view.Address{{IP: addr("10.114.0.100"), Holder: "lb1", VerifiedAt: new(time.Now())}}
	for n := 1; n <= size; n++ {
		f.status.Members = append(f.status.Members, view.Member{
			ID: fmt.Sprint("lb", n), Address: fmt.Sprintf("10.114.0.%d:7400", n+1), Role: fsm.RoleBalancer, Provider: "layer2",
			UsesBridge: f.bridged && n > 1,
		})
	}
}

func (f *fakeMachine) Status(context.Context) (view.Status, error) {
	if f.status == nil {
		return view.Status{}, syscall.ECONNREFUSED
	}
	if len(f.nextStatuses) > 0 {
		next := f.nextStatuses[0]
		f.nextStatuses = f.nextStatuses[1:]
		return next, nil
	}
	return *f.status, nil
}

func (f *fakeMachine) Init(context.Context, bool, bool) ([]string, error) {
	err := f.act("init")
	if err == nil {
		f.becomeMember(1)
	}
	return nil, err
}

func (f *fakeMachine) Join(_ context.Context, address string, replace bool, _ func(string)) error {
	err := f.act("join %s, replace %v", address, replace)
	if err == nil {
		f.becomeMember(f.size)
		f.updatePair()
	}
	return err
}

func (f *fakeMachine) Invite(context.Context, bool) (api.Invitation, error) {
	return api.Invitation{}, f.act("invite")
}

func (f *fakeMachine) Reload(context.Context) ([]string, error) {
	_, err := config.Load(f.path("buoy.yaml"))
	f.updatePair()
	return nil, errors.Join(err, f.act("reload buoy"))
}

// updatePair makes two members a pair if both have the key.
func (f *fakeMachine) updatePair() {
	if f.partnerHasKey && len(f.status.Members) == 2 && strings.Contains(f.read("buoy.yaml"), pairKey) {
		f.status.Pair, f.status.Raft.Voters = true, 1
	}
}

// prepare returns a run on this machine, at a terminal if something is typed.
func (f *fakeMachine) prepare(o Options, typed string) (*Setup, *strings.Builder) {
	f.t.Helper()
	if f.read("buoy.yaml") == "" || o.TokenFile == "" { // With these flags, a new token would be part of an installation.
		o.Name, o.Listen = cmp.Or(o.Name, "lb1"), cmp.Or(o.Listen, addr("10.114.0.2"))
	}
	shown := &strings.Builder{}
	s := &Setup{Options: o, Config: f.path("buoy.yaml"), Out: shown, Client: func() Daemon { return f }}
	s.Terminal = prompt.Terminal{In: strings.NewReader(""), Out: shown}
	if typed != "" {
		keyboard, terminal := testutil.Terminal(f.t)
		s.Terminal.In = terminal
		if _, err := keyboard.WriteString(typed + "\x04"); err != nil { // One visible question too many ends the run.
			f.t.Fatal(err)
		}
	}
	s.Machine = Machine{
		findDaemonUID: func(bool) (int, error) { return os.Getuid(), nil },
		systemctl:     f.systemctl, unitDir: f.dir, credentialDir: f.path("credentials"), runDoctor: f.examine, findHAProxy: f.findHAProxy,
		unitMentions:  func(_ context.Context, path string) bool { return path == f.path("buoy.yaml") },
		daemonGID:     os.Getegid(),
		canDaemonRead: func(string) bool { return true },
		explainStart:  func(context.Context, time.Time) string { return "unknown keyword 'bnd'" },
		canDaemonOpen: func(socket string) bool {
			conn, err := net.Dial("unix", socket)
			return err == nil && conn.Close() == nil
		},
		findCloud: func(context.Context) (clouds.Cloud, assigner.Place, bool) {
			return f.kind, f.place, f.inCloud
		},
		findInterface: f.findInterface,
		findTaken: func(context.Context, string, []netip.Addr) (takenAddress, error) {
			return takenAddress{}, nil
		},
		listAddresses:   f.listAddresses,
		findKeepaliveds: func() []vrrp.Keepalived { return f.keepaliveds },
		canKeep:         func(context.Context, *config.Config) bool { return !f.hasNoRouter },
		findFirewall:    func() hostcheck.Firewall { return f.firewall },
		checkListen:     func(context.Context, string) error { return nil },
	}
	return s, shown
}

func (f *fakeMachine) findInterface(own netip.Addr) (string, netip.Prefix, error) {
	for name, network := range f.otherCards {
		if network.Contains(own) {
			return name, network, nil
		}
	}
	return "eth0", netip.PrefixFrom(own, 24), nil
}

func (f *fakeMachine) listAddresses(name string) (addresses []netip.Prefix, exists bool) {
	if name == "eth0" || f.otherCards == nil {
		return f.addresses, true
	}
	own, exists := f.otherCards[name]
	return []netip.Prefix{own}, exists
}

// run runs setup, and returns what it shows, with its error at the end.
func (f *fakeMachine) run(o Options, typed string) (string, error) {
	f.t.Helper()
	s, shown := f.prepare(o, typed)
	err := s.Run(f.t.Context())
	if err != nil {
		fmt.Fprintf(shown, "buoy: %v\n", err)
	}
	f.t.Logf("setup shows:\n%s", shown)
	return shown.String(), err
}

// succeeds runs setup, and wants it to show these texts.
func (f *fakeMachine) succeeds(o Options, typed string, texts ...string) string {
	f.t.Helper()
	shown, err := f.run(o, typed)
	if err != nil {
		f.t.Fatal(err)
	}
	wantTexts(f.t, shown, texts...)
	return shown
}

// fails runs setup, and wants it to end with an error and to show these texts.
func (f *fakeMachine) fails(o Options, typed string, texts ...string) string {
	f.t.Helper()
	shown, err := f.run(o, typed)
	if err == nil {
		f.t.Fatal("setup has succeeded")
	}
	wantTexts(f.t, shown, texts...)
	return shown
}

func (f *fakeMachine) wantActions(want ...string) {
	f.t.Helper()
	if !slices.Equal(f.actions, want) {
		f.t.Errorf("actions: %q\nwant %q", f.actions, want)
	}
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("no %q in\n%s", text, got)
		}
	}
}
