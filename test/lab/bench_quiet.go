package lab

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/report"
)

// quiet watches the system of a contestant in each condition that is no reason to move the address. keepalived has the checks
// with which it finds all faults.
func (c *contest) quiet(ctx context.Context, one contestant) error {
	for _, q := range quiets(c.bench) {
		w, err := c.startWorld(ctx, one.systemFor(Fault{NeedsMonitor: true}))
		if err != nil {
			return err
		}
		seen, err := w.quiet(ctx, q)
		w.Close()
		if err != nil {
			return err
		}
		c.lab.printLine("  %-45s %-14s %d moves", q.condition, one.name, seen.Moves)
		c.results.Quiet = append(c.results.Quiet, seen)
	}
	return nil
}

// quietly is a time in which there is no reason to move the address: whatever the fault
// with that key does, or nothing.
type quietly struct {
	condition string
	length    time.Duration
	key       string
	times     int // of the fault; 0 is once
}

func quiets(b Bench) []quietly {
	return []quietly{
		{condition: report.Control, length: b.Quiet},
		{condition: "HAProxy reloaded 60 times under traffic", key: "haproxy-reloaded", times: 6},
		{condition: "HAProxy frozen 60 times for 0.2 s", key: "haproxy-paused", times: 6},
		{condition: "HAProxy's reload fails", length: min(brief, b.Quiet), key: "haproxy-reload-failed"},
		{condition: "HAProxy at its maxconn", length: min(brief, b.Quiet), key: "haproxy-full"},
		{condition: "10 sessions on HAProxy's stats socket", length: min(brief, b.Quiet), key: "stats-busy"},
		{condition: fmt.Sprintf("%d busy loops on %d cores", 4*runtime.NumCPU(), runtime.NumCPU()), length: b.Load, key: "saturated"},
	}
}

// quiet watches what happens in it.
func (w *World) quiet(ctx context.Context, q quietly) (report.Quiet, error) {
	s, err := w.NewScene()
	if err != nil {
		return report.Quiet{}, err
	}
	defer s.undoAll()
	began := clock.Boottime()
	if q.key != "" {
		f, err := FindFault(q.key)
		if err != nil {
			return report.Quiet{}, err
		}
		for range max(1, q.times) {
			if err := f.Begin(ctx, s); err != nil {
				return report.Quiet{}, err
			}
		}
	}
	if err := pause(ctx, q.length); err != nil {
		return report.Quiet{}, err
	}
	return w.watched(q.condition, began), nil
}

// watched is what has happened since began, when nothing should have.
func (w *World) watched(condition string, began time.Duration) report.Quiet {
	requests := w.Record.RequestsSince(began)
	_, _, failed := outage(requests, began)
	q := report.Quiet{
		System: w.system.Key(), Condition: condition, Seconds: (clock.Boottime() - began).Seconds(),
		Moves: len(w.changesSince(began)), Requests: len(requests), Failed: failed,
	}
	answeredAt := []time.Duration{began, clock.Boottime()}
	for _, r := range requests {
		if r.OK {
			answeredAt = append(answeredAt, r.Ended)
		}
	}
	slices.Sort(answeredAt)
	for i := 1; i < len(answeredAt); i++ {
		q.LongestGapMS = max(q.LongestGapMS, ms(answeredAt[i]-answeredAt[i-1]))
	}
	return q
}
