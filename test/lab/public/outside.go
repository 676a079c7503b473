package public

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/lab"
	"github.com/buoy-lb/buoy/test/lab/report"
)

// Outside says what `buoy-lab outside` plays.
type Outside struct {
	Plays  []string // none: all
	Short  bool
	Slow   bool // also play what takes minutes
	Pair   bool // play the table for two machines
	Trials int  // of each row of that table
	// Scale: play nothing, and measure large sites. Plays then names the figures. The largest site must stay in one term for Calm.
	Scale  bool
	Calm   time.Duration
	AtOnce int
	Docs   string // folder of benchmarks.md
}

// runner plays on sites of the lab.
type runner struct {
	*lab.Lab
	binary string // buoy under test
	older  string // buoy of the last release, if it is needed
	atOnce int    // sites
}

func (l *runner) say(format string, args ...any) { fmt.Fprintf(l.Out, format+"\n", args...) }

// Run plays faults on the client path. After a run of all plays, it writes the table into benchmarks.md.
func (o Outside) Run(ctx context.Context, in *lab.Lab) error {
	trials, err := o.selectTrials()
	if err != nil {
		return &lab.UsageError{Text: err.Error()}
	}
	l := &runner{Lab: in, binary: in.Binary, atOnce: o.AtOnce}
	if slices.ContainsFunc(trials, Trial.NeedsOlder) {
		l.older, err = l.BuildNewestRelease(ctx)
		defer func() { _ = os.Remove(l.older) }()
		if err != nil {
			return err
		}
	}
	if o.Scale {
		return l.MeasureScale(ctx, o.Plays, o.Calm)
	}
	trials = l.dropUnplayable(trials, o)
	l.say("%d trials of about a minute, %d at a time", len(trials), o.AtOnce)
	err = l.playAll(ctx, trials)
	if o.Pair && ctx.Err() == nil {
		l.say("\n%s", PairTable(trials))
		err = errors.Join(err, JudgePairSpeed(trials))
	}
	switch {
	case err != nil || o.Short || len(o.Plays) > 0:
		return err
	case o.Pair:
		table := fmt.Appendf(PairTable(trials), "\nThe columns keepalived and buoy have %d samples in each cell, and the others one.\n", o.Trials)
		return o.publishTable("pair", table, "make -C test measure TABLE=pair")
	}
	return o.publishTable("outside", Table(trials), "make -C test measure TABLE=outside")
}

// dropUnplayable returns the trials without the slow ones that nobody has asked for, and without those that need a newer HAProxy.
func (l *runner) dropUnplayable(trials []Trial, o Outside) []Trial {
	version, _ := exec.Command(sandbox.FindHAProxy(), "-v").Output() // Without HAProxy, each play fails.
	hasHAProxy2 := strings.Contains(string(version), "HAProxy version 2.")
	return slices.DeleteFunc(trials, func(t Trial) bool {
		switch {
		case t.NeedsHAProxy3() && hasHAProxy2:
			l.say("not played, because it needs HAProxy 3 at the front of PATH: %s", t.Play.Key)
		case t.IsSlow() && !o.Slow && len(o.Plays) == 0:
			l.say("not played without --slow: %s", t.Play.Key)
		default:
			return false
		}
		return true
	})
}

func (o Outside) selectTrials() ([]Trial, error) {
	if o.Scale {
		return nil, nil
	}
	if o.Pair {
		return PairTrials(o.Plays, o.Trials)
	}
	return Trials(o.Plays, o.Short)
}

// publishTable writes a table into a block of benchmarks.md, with the command that has measured it.
func (o Outside) publishTable(block string, table []byte, command string) error {
	file := filepath.Join(o.Docs, "benchmarks.md")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	table = fmt.Appendf(table, "\nMeasured on %s on %d cores, %d sites at a time, by `%s`.\n",
		time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), o.AtOnce, command)
	if text, err = report.Update(text, block, table); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
