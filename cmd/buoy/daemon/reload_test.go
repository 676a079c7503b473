package daemon

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

func TestOnlyMembersIgnoreNewPeers(t *testing.T) {
	now, next := &config.Config{}, &config.Config{BootstrapExpect: 3}
	if changed, err := listLiveChanges(now, next, true); err != nil || len(changed) != 1 {
		t.Errorf("a member: %q, %v", changed, err)
	}
	if _, err := listLiveChanges(now, next, false); err == nil || !strings.HasPrefix(err.Error(), "bootstrap_expect: 0 -> 3: needs a restart") {
		t.Errorf("a node without a cluster: %v", err)
	}
}

// TestLogLevelChangesLive: also for existing loggers.
func TestLogLevelChangesLive(t *testing.T) {
	var (
		out   bytes.Buffer
		level logLevel
	)
	c := config.Log{Level: "info", Format: "text"}
	level.set(c)
	log := newLogger(c, &out, &level)
	child := log.Named("raft").With("a", "b")
	logAll := func() string {
		out.Reset()
		for _, l := range []hclog.Logger{log, child} {
			l.Debug("debug")
			l.Info("info")
			l.Error("error")
		}
		return strings.Join(strings.FieldsFunc(out.String(), func(r rune) bool { return r == '\n' }), "; ")
	}
	for _, step := range []struct {
		level string
		lines int
	}{{"info", 4}, {"debug", 6}, {"error", 2}, {"info", 4}} {
		level.set(config.Log{Level: step.level})
		if text := logAll(); strings.Count(text, ";")+1 != step.lines {
			t.Errorf("at %s: want %d lines, got %s", step.level, step.lines, text)
		}
	}
}

// TestFailedReload: `buoy status` shows the first line of the error, and what to do.
func TestFailedReload(t *testing.T) {
	for name, test := range map[string]struct {
		err          error
		fact, remedy string
	}{
		"its own remedy": {remedy.Add(errors.New("a; b: c"), "d; e"), "a; b: c", "d; e"},
		"several lines":  {errors.New("a; b: c\nd"), "a; b: c", `correct it, and reload: "buoy reload"`},
	} {
		r := &reloader{load: func() (*config.Config, error) { return nil, test.err }}
		(&parts{reloader: r, log: hclog.NewNullLogger()}).reloadAndReport()
		if f := r.warning.Load(); f == nil || !strings.HasSuffix(f.Fact(), " failed: "+test.fact) || f.Remedy != test.remedy {
			t.Errorf("%s: %+v", name, f)
		}
	}
}
