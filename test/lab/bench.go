package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/test/lab/report"
	"github.com/buoy-lb/buoy/test/releases"
)

// Bench says what `buoy-lab bench` measures.
type Bench struct {
	// Trials is how often each of the main faults is tried. All other faults get a sixth of that.
	Trials  int
	Docs    string // folder of benchmarks.md and benchmarks.svg
	Results string // file of all figures
	Version string // of buoy
	Command string // that repeats the run
	Faults  []string
	Systems []string
	// Quiet and Load are how long nothing is done, and how long all cores are busy.
	Quiet, Load time.Duration
}

// These are the keys of the faults that are measured. The main faults get the most samples.
var (
	mainFaults  = []string{"haproxy-killed", "haproxy-hung", "silent"}
	minorFaults = []string{"daemon-killed-asking", "daemon-stopped", "daemon-hung"}
)

// minorTrials returns how often a fault is tried that is not among the main faults.
func (b Bench) minorTrials() int { return (b.Trials + 5) / 6 }

// Limits of one trial in a benchmark. What takes longer is called never.
const (
	benchBound = 6 * time.Second
	// benchRest allows for a member that lacks its backend for up to 12 s after a cut: HAProxy must check its server, and the
	// backend must then work for fsm.BrokenAfter.
	benchRest  = 20 * time.Second
	benchStart = 20 * time.Second
)

// contestant is a system and what the tables call it.
type contestant struct {
	system     System
	name, note string
	// optional means that the system runs only if it is named.
	optional bool
}

// contestants are in the order of the tables.
var contestants = []contestant{
	{system: Buoy{}, name: "buoy", note: "the timers that `buoy setup` writes, and all else at its default"},
	{system: Tuned, name: "keepalived", note: "VRRPv3, an advert every 250 ms, and its best check for each fault"},
	{system: Released{}, name: releases.Newest, note: "the last release of buoy", optional: true},
}

// Released is buoy as it was last released.
type Released struct{ Buoy }

// Key is "released".
func (Released) Key() string { return "released" }

// systemFor returns the contestant's best set-up against f.
func (c contestant) systemFor(f Fault) System {
	if c.system == Tuned && f.NeedsMonitor {
		return Tuned.withMonitor()
	}
	return c.system
}

// benchFaults returns the faults that the benchmark measures, the main faults first.
func benchFaults() []Fault {
	var main, minor []Fault
	for _, f := range Faults() {
		switch {
		case slices.Contains(mainFaults, f.Key):
			main = append(main, f)
		case slices.Contains(minorFaults, f.Key):
			minor = append(minor, f)
		}
	}
	twoLost := Fault{
		Key: "two-lost", Title: "two of three machines lost", Moves: true,
		Begin: func(_ context.Context, s *Scene) error { return errors.Join(s.Others[0].Unplug(), s.Victim.Unplug()) },
		End:   func(_ context.Context, s *Scene) error { return errors.Join(s.Others[0].Plug(), s.Victim.Plug()) },
	}
	return slices.Concat(main, minor, []Fault{twoLost})
}

// validate returns an error for a name that does not exist.
func (b Bench) validate() error {
	for _, key := range b.Systems {
		if !slices.ContainsFunc(contestants, func(c contestant) bool { return c.system.Key() == key }) {
			return usagef("no system %q; allowed: buoy, tuned, released", key)
		}
	}
	for _, key := range b.Faults {
		if !slices.ContainsFunc(benchFaults(), func(f Fault) bool { return f.Key == key }) {
			return usagef("no fault %q that is measured", key)
		}
	}
	return nil
}

// Bench measures the systems under the faults, without a fault and at rest, and writes the report.
func (l *Lab) Bench(ctx context.Context, b Bench) error {
	if b.Trials < 1 {
		return usagef("found %d samples; allowed: 1 or more", b.Trials)
	}
	c, err := l.newContest(ctx, b)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.run(ctx); err != nil {
		return err
	}
	report.Table(*c.results, l.Out)
	return Publish(*c.results, b.Docs)
}

func chosen(keys []string, key string) bool {
	return len(keys) == 0 || slices.Contains(keys, key)
}

// Publish writes the document and its picture. Text that people have written stays.
func Publish(r report.Results, docs string) error {
	file := filepath.Join(docs, "benchmarks.md")
	text, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		text, err = report.Markdown(r)
	case err == nil:
		text, err = report.Refresh(text, r)
	}
	if err != nil {
		return err
	}
	picture, err := report.SVG(r)
	return errors.Join(err,
		os.MkdirAll(docs, 0o755),
		os.WriteFile(file, text, 0o644),
		os.WriteFile(filepath.Join(docs, "benchmarks.svg"), picture, 0o644))
}

// machine describes this machine. Unknown fields stay empty.
func machine() report.Machine {
	m := report.Machine{
		CPU: fact("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU(), Go: runtime.Version(),
		HAProxy: firstLine("haproxy", "-v"), Keepalived: firstLine("keepalived", "--version"), Kernel: firstLine("uname", "-sr"),
		DiskNote: "each balancer's data on an ext4 of its own, in a file on the machine's disk",
	}
	_, _ = fmt.Sscan(fact("/proc/meminfo", "MemTotal"), &m.MemoryMB)
	m.MemoryMB /= 1024
	load, _ := os.ReadFile("/proc/loadavg")
	_, _ = fmt.Sscan(string(load), &m.Load1)
	return m
}

// fact is the value of a key in a file of "key: value" lines.
func fact(file, key string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == key {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

func firstLine(name string, args ...string) string {
	out, _ := exec.Command(name, args...).CombinedOutput()
	line, _, _ := bytes.Cut(out, []byte("\n"))
	return strings.TrimSpace(string(line))
}
