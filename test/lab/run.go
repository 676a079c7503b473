package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/report"
	"github.com/buoy-lb/buoy/test/lab/variant"
	"github.com/buoy-lb/buoy/test/releases"
)

// Lab runs faults, mutants and benchmarks, and prints their progress. The commands of buoy-lab call its methods.
type Lab struct {
	// Binary is buoy, Self this program, AssignIP the program that keepalived runs to
	// move the address, Root the folder of the module, from which variants of buoy are
	// built.
	Binary, Self, AssignIP, Root string
	Seed                         uint64
	// Out is for people. Keep is a folder for the record of a run that fails.
	Out  io.Writer
	Keep string
}

// UsageError is a name or a number that does not exist.
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

func usagef(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// printLine prints one formatted line of progress to Out.
func (l *Lab) printLine(format string, args ...any) { fmt.Fprintf(l.Out, format+"\n", args...) }

// moveBound is how long a move is waited for, once.
const moveBound = 30 * time.Second

// Part is a number of faults in one world.
type Part struct {
	Name    string
	Options Options
	Faults  []string
	// Upgrade has the world begin with the previous release, and this one as its other build.
	Upgrade bool
}

// Parts are what `buoy-lab run` runs: every fault once.
func Parts() []Part {
	lan := Options{Balancers: 3, Assign: 200 * time.Millisecond}
	wan, one, two, witness, five, seven, growing := lan, lan, lan, lan, lan, lan, lan
	wan.Timing = "wan"
	one.Balancers, two.Balancers, five.Balancers, seven.Balancers = 1, 2, 5, 7
	witness.Balancers, witness.Witness = 2, true
	growing.Balancers, growing.Equal = 1, true
	hinted := lan
	hinted.Verify = DefaultVerify
	unhinted := hinted
	unhinted.NoHints = true
	shortGrace := lan
	shortGrace.BuoyConfig = "restart_grace: 5s" // The default would use 10 of the 12 s that P2 allows.
	return []Part{
		// Planned moves come first: a balancer that has just failed twice does not preempt.
		{Name: "three balancers", Options: lan, Faults: []string{
			"transfer", "drained", "preempted", "left", "rolling-restart", "rolling-upgrade",
			"haproxy-killed", "haproxy-hung", "haproxy-stopped", "haproxy-reloaded", "haproxy-paused",
			"haproxy-reload-failed", "haproxy-full", "stats-busy",
			"daemon-killed", "daemon-killed-asking", "daemon-stopped", "daemon-hung", "daemon-restarted", "all-killed",
			"paused", "unplugged", "silent", "mute", "deaf", "leader-alone", "bridge", "cloud-lost",
			"saturated", "duplicates", "disk-full", "disk-full-failover", "each-lost",
		}},
		{Name: "three balancers, restart_grace: 5s", Options: shortGrace, Faults: []string{"daemon-lost"}},
		{Name: "three balancers, the cloud broken", Options: lan, Faults: []string{
			"api-401", "api-403", "api-404", "api-422", "api-429", "api-500", "api-html", "api-redirect", "api-empty", "api-cut",
			"api-slow", "api-hangs", "api-lost", "api-errored", "api-gone", "api-done", "droplet-busy",
			"drift", "late-write", "slow-move", "token-revoked", "blind-token", "writes-paused",
		}},
		{Name: "three balancers that clients do not get through", Options: lan, Faults: []string{
			"servers-lost", "firewall-closed", "address-lost", "address-dead", "servers-follow", "firewall-follows",
		}},
		{Name: "three balancers that look every 30 s, and hints", Options: hinted, Faults: []string{"drift-at-rest", "later-write", "duel"}},
		{Name: "three balancers that look every 30 s, without hints", Options: unhinted, Faults: []string{"drift-at-rest"}},
		{Name: "three balancers, timing: wan", Options: wan, Faults: []string{"loss-10", "loss-20", "loss-30", "delay-100", "delay-300", "daemon-killed"}},
		{Name: "three balancers, clocks that are stepped", Options: lan, Faults: []string{"clock-forward", "clock-back"}},
		{Name: "a data directory lost", Options: lan, Faults: []string{"wiped", "haproxy-killed"}},
		{Name: "membership in motion", Options: lan, Faults: []string{"join-in-partition", "haproxy-killed"}},
		{Name: "a cluster that grows and shrinks", Options: growing, Faults: []string{"growth"}},
		// `buoy status` says which faults these cannot survive.
		{Name: "one balancer", Options: one, Faults: []string{"haproxy-reloaded", "daemon-restarted", "all-killed", "drift"}},
		{Name: "two balancers", Options: two, Faults: []string{"haproxy-killed", "transfer", "daemon-restarted", "rolling-restart", "all-killed", "drift"}},
		{Name: "two balancers and a witness", Options: witness, Faults: []string{
			"transfer", "drained", "preempted", "rolling-upgrade", "each-lost", "haproxy-killed", "daemon-killed", "leader-alone", "drift",
		}},
		upgrades("two-releases", "rolling-upgrade", "two-releases", "rolling-upgrade"),
		{Name: "five balancers", Options: five, Faults: []string{"haproxy-killed", "daemon-killed", "leader-alone", "bridge"}},
		{Name: "seven balancers", Options: seven, Faults: []string{"haproxy-killed", "silent", "rolling-restart"}},
	}
}

// upgrades begin with the previous release.
func upgrades(faults ...string) Part {
	o := Options{Balancers: 3, Assign: 200 * time.Millisecond, Equal: true}
	return Part{Name: "the previous release, upgraded and back", Options: o, Faults: faults, Upgrade: true}
}

// ShortParts are what `buoy-lab run --short` runs: one fault of each kind.
func ShortParts() []Part {
	lan := Options{Balancers: 3, Assign: 200 * time.Millisecond}
	return []Part{{Name: "three balancers", Options: lan, Faults: []string{
		"haproxy-paused", "haproxy-killed", "haproxy-hung", "haproxy-reloaded", "daemon-killed", "daemon-hung", "silent", "leader-alone",
		"bridge", "drift", "api-500", "late-write", "transfer", "left", "rolling-restart",
	}}, upgrades("rolling-upgrade", "rolling-upgrade")}
}

// Run runs the parts. It returns an error if a rule was broken or a fault had an unexpected result.
func (l *Lab) Run(ctx context.Context, parts []Part) error {
	var errs error
	faults := 0
	began := time.Now()
	for i, p := range parts {
		n, err := l.part(ctx, i, p)
		faults += n
		errs = errors.Join(errs, err)
		if ctx.Err() != nil {
			return errors.Join(errs, ctx.Err())
		}
	}
	verdict := "all as expected"
	if errs != nil {
		verdict = "NOT as expected"
	}
	l.printLine("\n%d faults in %v: %s", faults, time.Since(began).Round(time.Second), verdict)
	return errs
}

// part runs one part in a world of its own and judges the record of it.
func (l *Lab) part(ctx context.Context, number int, p Part) (suffered int, err error) {
	o := p.Options
	o.Self, o.Binary, o.Seed = l.Self, l.Binary, l.Seed+uint64(number)
	var faults []Fault
	upgraded := false
	for _, key := range p.Faults {
		f, err := FindFault(key)
		if err != nil {
			return 0, err
		}
		if o.Pair && f.StaysInPair {
			f.Moves, f.Stays, f.Hold = false, true, max(f.Hold, brief)
		}
		faults = append(faults, f)
		o.Stepped = o.Stepped || f.Stepped
		o.Equal = o.Equal || f.Equal
		upgraded = upgraded || f.Upgraded
		if f.Public {
			o.Public = DigitalOcean
		}
	}
	l.printLine("\n%s", p.Name)
	if p.Upgrade {
		previous, err := l.BuildNewestRelease(ctx)
		if errors.Is(err, releases.ErrNoHistory) {
			l.printLine("  skipped: %v", err)
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		defer func() { _ = os.Remove(previous) }()
		o.Binary, o.Next = previous, o.Binary
	} else if upgraded {
		o.Next, err = l.build(ctx, variant.Next())
		if err != nil {
			return 0, err
		}
		defer func() { _ = os.Remove(o.Next) }()
	}
	if o.Stepped {
		o.Binary, err = l.build(ctx, variant.SteppedClock())
		if err != nil {
			return 0, err
		}
		defer func() { _ = os.Remove(o.Binary) }()
	}
	w, err := NewWorld(ctx, o, Buoy{})
	if err != nil {
		return 0, err
	}
	defer w.Close()
	defer func() { err = errors.Join(err, l.judge(w, p.Name, err)) }()
	if err := w.startWatched(ctx); err != nil {
		return 0, err
	}
	for _, f := range faults {
		suffered++
		trial, err := w.Try(ctx, f, moveBound, settleTimeout)
		l.printLine("  %-55s %s", f.Title, tell(f, trial, err))
		if err != nil {
			return suffered, err
		}
		if f.Moves && trial.Moved == nil {
			return suffered, fmt.Errorf("%s: the address did not move within %v", f.Key, moveBound)
		}
		if f.Stays && trial.Moves > 0 {
			return suffered, fmt.Errorf("%s: the address moved %d times", f.Key, trial.Moves)
		}
	}
	return suffered, nil
}

// build makes a variant of buoy; the caller removes it.
func (l *Lab) build(ctx context.Context, v variant.Variant) (path string, err error) {
	f, err := os.CreateTemp("", "buoy-"+v.Name+"-")
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Name(), withoutRealTime(func() error { return variant.Build(ctx, v, l.Root, f.Name()) })
}

// BuildNewestRelease builds the last release of buoy. The caller removes it.
func (l *Lab) BuildNewestRelease(ctx context.Context) (path string, err error) {
	l.printLine("building the release %s", releases.Newest)
	f, err := os.CreateTemp("", "buoy-previous-")
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Name(), withoutRealTime(func() error { return releases.Build(ctx, l.Root, releases.Newest, f.Name()) })
}

// tell returns a trial in a few words. Times are ms after the fault.
func tell(f Fault, t report.Trial, err error) string {
	switch {
	case err != nil:
		return "FAILED"
	case !f.Moves && t.Moves == 0:
		return "stays; " + noticedBy(t)
	case t.Back != nil:
		return fmt.Sprintf("back %s; %s", length(t.Back), noticedBy(t))
	case t.Asked == nil:
		return fmt.Sprintf("%d moves; %s", t.Moves, noticedBy(t))
	}
	return fmt.Sprintf("detected %s, elected %s, asked %s, moved %s, served %s; %s",
		length(t.Detected), length(t.Elected), length(t.Asked), length(t.Moved), length(t.Served), noticedBy(t))
}

// noticedBy returns what the client noticed.
func noticedBy(t report.Trial) string {
	switch {
	case t.Failed == 0:
		return "no request failed"
	case t.Outage == nil:
		return fmt.Sprintf("%d requests failed, not served again yet", t.Failed)
	}
	return fmt.Sprintf("%d requests failed, outage %s ms", t.Failed, length(t.Outage))
}

func length(v *float64) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f", *v)
}

// judge asks the checker, and keeps the record if something was wrong.
func (l *Lab) judge(w *World, name string, failed error) error {
	h, complaints := w.History()
	violations := checker.Judge(h)
	var errs error
	for _, c := range complaints {
		errs = errors.Join(errs, errors.New(c))
	}
	for _, v := range violations {
		errs = errors.Join(errs, fmt.Errorf("%s: %v", name, v))
	}
	if errs == nil && failed == nil {
		l.printLine("  %d requests, %d writes, %d tickets, %d moves: no rule broken", len(h.Requests), len(h.Writes), len(h.Tickets), len(h.Holders))
		if t := checker.Planned(h); t.Moves > 0 {
			l.printLine("  %d of the moves were planned: of %d requests meanwhile %d were under way when the network turned, and failed; %d others failed",
				t.Moves, t.Requests, t.Cut, t.Failed)
		}
		return nil
	}
	for _, v := range violations {
		l.printLine("  VIOLATION %v", v)
	}
	return errors.Join(errs, l.keep(w, h))
}

// keep saves the record and the logs, if there is a folder for them.
func (l *Lab) keep(w *World, h checker.History) error {
	if l.Keep == "" {
		return nil
	}
	dir := filepath.Join(l.Keep, time.Now().UTC().Format("20060102-150405.000"))
	l.printLine("  the record is in %s; judge it again with: buoy-lab check %s", dir, dir)
	err := errors.Join(os.MkdirAll(dir, 0o755), checker.Save(dir, h))
	for _, b := range w.Balancers {
		for _, name := range []string{"daemon.log", "daemon.conf", "haproxy.log"} {
			text, e := os.ReadFile(b.Path(name))
			if e == nil {
				e = os.WriteFile(filepath.Join(dir, b.Name+"-"+name), text, 0o644)
			}
			err = errors.Join(err, e)
		}
	}
	return err
}
