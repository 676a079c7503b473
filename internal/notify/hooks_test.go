package notify

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.UnsetProxyVariables()
	testutil.UseCommonUmask()
	goleak.VerifyTestMain(m)
}

var testIdentity = Identity{
	Cluster: "web", Node: "lb1", Instance: "1001",
	FloatingIPs: []netip.Addr{netip.MustParseAddr("203.0.113.10"), netip.MustParseAddr("2001:db8::10")},
}

func logger(log *testutil.Buffer) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Debug})
}

// scripts is a folder with scripts and their output files.
type scripts struct {
	t   *testing.T
	dir string
	log testutil.Buffer
	// restarts is set if a new daemon follows at once.
	restarts bool
	memo     Memo
}

func newScripts(t *testing.T) *scripts {
	s := &scripts{t: t, dir: t.TempDir()}
	for dir := s.dir; strings.Contains(dir, t.Name()); dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil { // whatever the umask
			t.Fatal(err)
		}
	}
	return s
}

func (s *scripts) path(name string) string { return filepath.Join(s.dir, name) }

// script writes a program and returns its path. $dir is the folder.
func (s *scripts) script(name, body string) string {
	s.t.Helper()
	if err := os.WriteFile(s.path(name), []byte("#!/bin/sh\ndir='"+s.dir+"'\n"+body+"\n"), 0o755); err != nil {
		s.t.Fatal(err)
	}
	return s.path(name)
}

func (s *scripts) read(name string) string {
	data, err := os.ReadFile(s.path(name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.t.Fatal(err)
	}
	return string(data)
}

func (s *scripts) touch(name string) {
	if err := os.WriteFile(s.path(name), nil, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// lines waits until a file holds n lines and returns them.
func (s *scripts) lines(name string, n int) []string {
	s.t.Helper()
	testutil.Eventually(s.t, name, func() bool { return strings.Count(s.read(name), "\n") >= n })
	return strings.Split(strings.TrimSuffix(s.read(name), "\n"), "\n")
}

// hooks runs hooks until stop is called, which returns after the hooks for STOP.
func (s *scripts) hooks(p Programs) (h *Hooks, stop func()) {
	s.t.Helper()
	if p.Timeout == 0 {
		p.Timeout = time.Minute
	}
	h, err := NewHooks(p, logger(&s.log))
	if err != nil {
		s.t.Fatal(err)
	}
	h.Memo = s.memo
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.Run(ctx, testIdentity, func() (fsm.Event, bool) { return role(fsm.VRRPStop), !s.restarts })
	}()
	stop = sync.OnceFunc(func() { cancel(); <-done })
	s.t.Cleanup(stop)
	return h, stop
}

func role(s fsm.VRRP) fsm.Event {
	return fsm.Event{Kind: fsm.EventRole, State: s, Term: 7, Leader: "lb2", Priority: 130, Reason: "lb2 is well,\nand\x00outranks"}
}

// TestNoHookForARestart: the node keeps its state.
func TestNoHookForARestart(t *testing.T) {
	s := newScripts(t)
	s.restarts = true
	record := s.script("record", `echo "$BUOY_STATE" >>"$dir/states"`)
	h, stop := s.hooks(Programs{OnStop: []string{record}, Notify: []string{record}})
	h.Notify(role(fsm.VRRPMaster))
	s.lines("states", 1)
	stop()
	if got := s.read("states"); got != "MASTER\n" {
		t.Errorf("hooks ran for %q", got)
	}
}

// TestHooksAreCalledAsKeepalivedCallsThem: keepalived calls its specific scripts without arguments of its own,
// and the generic one with four, after those of the configuration.
func TestHooksAreCalledAsKeepalivedCallsThem(t *testing.T) {
	testutil.UnsetBuoyVariables(t)
	s := newScripts(t)
	record := s.script("record", `{ printf '%s' "${0##*/}"; printf '|%s' "$@"; echo; } >>"$dir/calls"
{ env | grep ^BUOY_ | sort | tr '\n' ';'; echo; } >>"$dir/env"`)
	h, stop := s.hooks(Programs{
		OnMaster: []string{record, "master", "two words", `"$HOME"`}, OnBackup: []string{record, "backup"},
		OnFault: []string{record, "fault"}, OnStop: []string{record, "stop"}, Notify: []string{record, "any"},
	})
	for _, state := range []fsm.VRRP{fsm.VRRPBackup, fsm.VRRPMaster, fsm.VRRPFault} {
		h.Notify(role(state))
	}
	s.lines("env", 6) // what each writes last
	stop()
	want := []string{
		"record|backup", "record|any|INSTANCE|web|BACKUP|130",
		`record|master|two words|"$HOME"`, "record|any|INSTANCE|web|MASTER|130",
		"record|fault", "record|any|INSTANCE|web|FAULT|130",
		"record|stop", "record|any|INSTANCE|web|STOP|130",
	}
	if got := s.lines("calls", 8); !slices.Equal(got, want) {
		t.Errorf("called\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	env := s.lines("env", 8)
	for i, state := range []string{"BACKUP", "MASTER", "FAULT", "STOP"} {
		previous, leader := []string{"", "BACKUP", "MASTER", "FAULT"}[i], "lb2"
		if state == "MASTER" {
			leader = "lb1"
		}
		want := "BUOY_CLUSTER=web;BUOY_INSTANCE=1001;BUOY_IP=203.0.113.10 2001:db8::10;BUOY_LEADER=" + leader + ";BUOY_NODE=lb1;BUOY_PREVIOUS=" + previous +
			";BUOY_REASON=lb2 is well, and outranks;BUOY_STATE=" + state + ";BUOY_TERM=7;"
		if env[2*i] != want || env[2*i+1] != want {
			t.Errorf("%s: environment\n%s\n%s\nwant\n%s", state, env[2*i], env[2*i+1], want)
		}
	}
}

// TestLeaderForHooks: BUOY_LEADER is this node's name for MASTER, and not for a BACKUP that has given the address away.
func TestLeaderForHooks(t *testing.T) {
	h := &Hooks{id: testIdentity}
	for _, tc := range []struct {
		was, state   fsm.VRRP
		leader, want string
	}{
		{"", fsm.VRRPBackup, "lb1", "lb1"}, // the address is on its way here
		{fsm.VRRPBackup, fsm.VRRPMaster, "lb2", "lb1"},
		{fsm.VRRPBackup, fsm.VRRPMaster, "", "lb1"},
		{fsm.VRRPMaster, fsm.VRRPBackup, "lb1", ""},
		{fsm.VRRPFault, fsm.VRRPBackup, "lb1", ""},
		{fsm.VRRPMaster, fsm.VRRPBackup, "lb2", "lb2"},
		{fsm.VRRPMaster, fsm.VRRPFault, "lb1", "lb1"},
		{fsm.VRRPMaster, fsm.VRRPStop, "", ""},
	} {
		e := fsm.Event{Kind: fsm.EventRole, Was: tc.was, State: tc.state, Leader: tc.leader}
		if env := h.buildEnvironment(e); !slices.Contains(env, "BUOY_LEADER="+tc.want) {
			t.Errorf("%s to %s while %q leads: %q, want the leader %q", tc.was, tc.state, tc.leader, env, tc.want)
		}
	}
}

func TestOtherEventsRunNoHook(t *testing.T) {
	s := newScripts(t)
	h, stop := s.hooks(Programs{Notify: []string{s.script("record", `echo "$3" >>"$dir/calls"`)}})
	h.Notify(fsm.Event{Kind: fsm.EventMoved, State: fsm.VRRPMaster})
	h.Notify(fsm.Event{Kind: fsm.EventUnreachable, Phase: fsm.PhaseBegan, State: fsm.VRRPMaster})
	stop()
	if got := s.lines("calls", 1); !slices.Equal(got, []string{"STOP"}) {
		t.Errorf("called %q", got)
	}
}

// TestNewHooksRunForWaitingStates: no state is lost, and none is run twice.
func TestNewHooksRunForWaitingStates(t *testing.T) {
	s := newScripts(t)
	adopt := func(h *Hooks, p Programs) {
		p.Timeout = time.Minute
		next, err := NewHooks(p, logger(&s.log))
		if err != nil {
			t.Fatal(err)
		}
		h.Replace(next)
	}
	h, stop := s.hooks(Programs{})
	h.Notify(role(fsm.VRRPFault)) // there is no hook yet
	adopt(h, Programs{Notify: []string{s.script("slow", gated)}})
	h.Notify(role(fsm.VRRPBackup))
	s.lines("started", 1)
	h.Notify(role(fsm.VRRPMaster))
	adopt(h, Programs{Notify: []string{s.script("new", `echo "new $BUOY_STATE" >>"$dir/calls"`)}})
	s.touch("go")
	s.lines("calls", 2)
	stop()
	if got, want := s.lines("calls", 3), []string{">BACKUP", "new MASTER", "new STOP"}; !slices.Equal(got, want) {
		t.Errorf("called %q, want %q", got, want)
	}
}

// gated waits for the file go before it writes its state.
const gated = `echo x >>"$dir/started"; while [ ! -e "$dir/go" ]; do sleep 0.01; done; echo "$BUOY_PREVIOUS>$BUOY_STATE" >>"$dir/calls"`

func TestHooksRunInOrderOneAtATime(t *testing.T) {
	s := newScripts(t)
	h, _ := s.hooks(Programs{Notify: []string{s.script("slow", `mkdir "$dir/alone" || echo overlap >>"$dir/calls"
`+gated+`
rmdir "$dir/alone"`)}})
	for _, state := range []fsm.VRRP{fsm.VRRPBackup, fsm.VRRPMaster, fsm.VRRPFault, fsm.VRRPBackup} {
		h.Notify(role(state))
	}
	s.lines("started", 1)
	s.touch("go")
	if got, want := s.lines("calls", 4), []string{">BACKUP", "BACKUP>MASTER", "MASTER>FAULT", "FAULT>BACKUP"}; !slices.Equal(got, want) {
		t.Errorf("called %q, want %q", got, want)
	}
}

// TestHooksThatCannotKeepUpSkipToTheNewest: while a hook hangs and the state flaps, the queue stays short and
// Notify does not block. The hooks then run for the newest state, and the log names the skipped ones.
func TestHooksThatCannotKeepUpSkipToTheNewest(t *testing.T) {
	s := newScripts(t)
	h, _ := s.hooks(Programs{Notify: []string{s.script("slow", gated)}})
	h.Notify(role(fsm.VRRPBackup))
	s.lines("started", 1)
	for range 500 {
		h.Notify(role(fsm.VRRPMaster))
		h.Notify(role(fsm.VRRPBackup))
	}
	h.Notify(role(fsm.VRRPFault))
	h.mu.Lock()
	waiting := len(h.pending)
	h.mu.Unlock()
	if waiting > maxPending {
		t.Errorf("%d wait", waiting)
	}
	s.touch("go")
	got := s.lines("calls", 1+waiting)
	if len(got) != 1+waiting || !strings.HasSuffix(got[waiting], ">FAULT") {
		t.Errorf("called %q", got)
	}
	if log := s.log.String(); !strings.Contains(log, `states are skipped: states="MASTER, BACKUP, MASTER, BACKUP"`) {
		t.Errorf("not logged:\n%s", log)
	}
}

func TestHookOutputAndExitStatusAreLogged(t *testing.T) {
	s := newScripts(t)
	h, stop := s.hooks(Programs{OnMaster: []string{s.script("fails", `echo first; echo second >&2; exit 3`)}})
	h.Notify(role(fsm.VRRPMaster))
	testutil.Eventually(t, "the log", func() bool { return strings.Contains(s.log.String(), "hook failed") })
	stop()
	log := s.log.String()
	if !strings.Contains(log, `exit status 3`) || !strings.Contains(log, `output="first second"`) || strings.Count(log, "\n") != 1 {
		t.Errorf("log:\n%s", log)
	}
}

func TestHookThatCannotRunIsRefusedAtTheStart(t *testing.T) {
	s := newScripts(t)
	good := s.script("good", "")
	for key, p := range map[string]Programs{
		"hooks.on_master": {OnMaster: []string{s.path("missing")}},
		"hooks.on_backup": {OnBackup: []string{s.dir}},
		"hooks.on_fault":  {OnMaster: []string{good}, OnFault: []string{s.path("missing")}},
		"hooks.on_stop":   {OnStop: []string{s.path("missing")}},
		"hooks.notify":    {Notify: []string{s.path("missing")}},
	} {
		var wrong *Error
		if _, err := NewHooks(p, logger(&s.log)); !errors.As(err, &wrong) || wrong.Key != key {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// TestStopHooksRunAtTheEnd: the running hook is killed, the waiting ones are dropped, and those for STOP run.
func TestStopHooksRunAtTheEnd(t *testing.T) {
	s := newScripts(t)
	h, stop := s.hooks(Programs{
		OnMaster: []string{s.script("hang", `echo x >>"$dir/started"; exec sleep 300`)},
		OnBackup: []string{s.script("backup", `echo backup >>"$dir/calls"`)},
		OnStop:   []string{s.script("stop", `echo "$BUOY_PREVIOUS>$BUOY_STATE" >>"$dir/calls"`)},
	})
	h.Notify(role(fsm.VRRPMaster))
	s.lines("started", 1)
	h.Notify(role(fsm.VRRPBackup))
	stop()
	if got := s.lines("calls", 1); !slices.Equal(got, []string{"MASTER>STOP"}) {
		t.Errorf("called %q", got)
	}
	log := s.log.String()
	for _, text := range []string{"the daemon is stopping: the hooks for states are skipped: states=BACKUP", "hook killed"} {
		if !strings.Contains(log, text) {
			t.Errorf("no %q in\n%s", text, log)
		}
	}
}

func TestHookThatHangsIsKilledWithItsChildren(t *testing.T) {
	testutil.Slow(t)
	s := newScripts(t)
	hang := s.script("hang", `trap "" TERM; (trap "" TERM; while :; do sleep 0.05; echo x >>"$dir/beats"; done) & while :; do sleep 0.05; done`)
	h, _ := s.hooks(Programs{
		OnMaster: []string{hang}, OnBackup: []string{s.script("backup", `echo backup >>"$dir/calls"`)}, Timeout: 300 * time.Millisecond,
	})
	h.Notify(role(fsm.VRRPMaster))
	h.Notify(role(fsm.VRRPBackup))
	s.lines("calls", 1)
	beats := s.read("beats")
	if beats == "" {
		t.Error("the child never ran: this test proves nothing")
	}
	if log := s.log.String(); !strings.Contains(log, "hook killed") || !strings.Contains(log, "not finished within 300ms") {
		t.Errorf("not logged:\n%s", log)
	}
	h.Notify(role(fsm.VRRPBackup)) // another run is long enough for a child that still lives to write
	s.lines("calls", 2)
	if s.read("beats") != beats {
		t.Error("a child of the hook lives on")
	}
}

// TestRootRunsNoHookThatOthersMayChange: root refuses such a program at the start and right before each run.
func TestRootRunsNoHookThatOthersMayChange(t *testing.T) {
	testutil.Slow(t)
	if os.Geteuid() != 0 {
		t.Skip("not root: a hook can do no more than its user")
	}
	s := newScripts(t)
	mine, open := s.script("mine", `echo mine >>"$dir/calls"`), s.script("open", `echo open >>"$dir/calls"`)
	if err := os.Chmod(open, 0o777); err != nil {
		t.Fatal(err)
	}
	var wrong *Error
	if _, err := NewHooks(Programs{OnMaster: []string{open}}, logger(&s.log)); !errors.As(err, &wrong) || !strings.Contains(err.Error(), "chmod") {
		t.Errorf("started with a program that everybody may write: %v", err)
	}
	if err := os.Chmod(open, 0o755); err != nil {
		t.Fatal(err)
	}
	h, _ := s.hooks(Programs{OnMaster: []string{open}, Notify: []string{mine}})
	if err := os.Chmod(open, 0o777); err != nil {
		t.Fatal(err)
	}
	h.Notify(role(fsm.VRRPMaster))
	if got := s.lines("calls", 1); !slices.Equal(got, []string{"mine"}) {
		t.Errorf("ran %q", got)
	}
	if log := s.log.String(); !strings.Contains(log, "a hook was not run") || !strings.Contains(log, "writable by everybody") {
		t.Errorf("not logged:\n%s", log)
	}
}

// TestStopHooksAreBounded: hooks for STOP that hang are killed after 5 s, because the service manager waits.
func TestStopHooksAreBounded(t *testing.T) {
	testutil.Slow(t)
	s := newScripts(t)
	_, stop := s.hooks(Programs{OnStop: []string{s.script("hang", "exec sleep 300")}, Notify: []string{s.script("never", `touch "$dir/ran"`)}, Timeout: 5 * time.Minute})
	start := time.Now()
	stop()
	if took := time.Since(start); took > time.Minute {
		t.Errorf("took %v", took)
	}
	if log := s.log.String(); !strings.Contains(log, "the hooks for STOP took longer than 5s") || !strings.Contains(log, "a hook was not run") {
		t.Errorf("not logged:\n%s", log)
	}
}
