//go:build full

package notify

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

func TestHookThatHangsIsKilledWithItsChildren(t *testing.T) {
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
