package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/cluster/membership"
	"github.com/buoy-lb/buoy/cluster/replica"
	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/testutil"
)

// askedPause returns the error of a cloud that asks for a pause.
func askedPause(d time.Duration) error {
	return &assigner.Error{Class: assigner.Shared, RetryAfter: d, Err: errors.New("429")}
}

// nodeWithoutRaft returns a node for tests that need no raft.
func nodeWithoutRaft() *Node {
	n := &Node{
		cfg: Config{Member: fsm.Member{ID: "lb1-id", Name: "lb1", Instance: "101"}, Boottime: clock.Boottime},
		log: hclog.NewNullLogger(), boot: "this process", storeTimes: ticket.NewStoreTimes("this process"),
		calls: make(chan func(*loop), 64), stopped: make(chan struct{}),
	}
	n.replica = &replica.Replica{Member: n.cfg.Member, Log: n.log, FSM: fsm.New()}
	n.Members = membership.New(n.replica, membership.Options{})
	n.transport = election.New(nil, election.Options{Replica: n.replica})
	return n
}

// leaderLoop returns a loop without raft that leads term 7.
func leaderLoop() *loop {
	n := nodeWithoutRaft()
	n.replica.StoredLog.State = fsm.New()
	ctx, cancel := context.WithCancel(context.Background())
	l := newLoop(ctx, n)
	l.lead = &leaderState{
		term: 7, ctx: ctx, cancel: cancel, readyAt: time.Now(),
		peers: map[string]*peer{"lb2-id": {}}, addresses: map[netip.Addr]*address{testIP: {}},
		claimMemory: map[netip.Addr]assigner.Memory{}, blameAt: map[netip.Addr]time.Time{},
	}
	return l
}

func TestRetryPause(t *testing.T) {
	plain := errors.New("500")
	for _, tc := range []struct {
		failures int
		failing  time.Duration
		err      error
		least    time.Duration
		most     time.Duration
	}{
		{0, 0, plain, 250 * time.Millisecond, 250 * time.Millisecond},
		{1, 250 * time.Millisecond, plain, 500 * time.Millisecond, 500 * time.Millisecond},
		{2, time.Second, plain, time.Second, time.Second},
		{3, 2 * time.Second, plain, 2 * time.Second, 2 * time.Second},
		{4, 4 * time.Second, plain, 1800 * time.Millisecond, 2200 * time.Millisecond},
		{40, time.Minute, plain, 1800 * time.Millisecond, 2200 * time.Millisecond},
		{60, 2 * time.Minute, plain, 8550 * time.Millisecond, 10450 * time.Millisecond},
		{1000, 24 * time.Hour, plain, 13500 * time.Millisecond, 16500 * time.Millisecond},
		{0, 0, fmt.Errorf("look: %w", askedPause(40*time.Second)), 40 * time.Second, 40 * time.Second},
		{3, 0, askedPause(time.Millisecond), 2 * time.Second, 2 * time.Second},
	} {
		for range 20 {
			if got := retryDelay(tc.failures, tc.failing, tc.err); got < tc.least || got > tc.most {
				t.Errorf("after %d failures in %v (%v): %v, want %v to %v", tc.failures+1, tc.failing, tc.err, got, tc.least, tc.most)
			}
		}
	}
}

// TestRepeatedErrorIsLoggedOnce: although each answer of an API has its own request number.
func TestRepeatedErrorIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	l := leaderLoop()
	defer l.lead.cancel()
	l.log = hclog.New(&hclog.LoggerOptions{Output: &log})
	a := l.lead.addresses[testIP]
	for _, text := range []string{
		`the API answers 503 "Unavailable" (request 8ef30f59-9604)`, `the API answers 503 "Unavailable" (request 56c8-bded)`,
		`the API answers 401 "Unable to authenticate you" (request 7)`, `refused for 10s`, `refused for 1m12s`,
	} {
		l.noteFailure(a, fsm.Order{IP: testIP}, assigner.Outcome{}, errors.New(text))
		if got := a.lastError; got != text {
			t.Errorf("the status shows %q, not the latest", got)
		}
	}
	if n := strings.Count(log.String(), "cannot move or verify"); n != 3 {
		t.Errorf("%d lines, want 3:\n%s", n, &log)
	}
}

// TestChecksAfterAMove: the address is checked 2, 5, 10, 20 and 40 s after a move, then every VerifyInterval, with 20 %
// jitter.
func TestChecksAfterAMove(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		w.nodes["lb1"].stopDaemon()
		w.awaitSettledOn("lb2", time.Second)
		began := time.Since(w.start)
		before := w.cloud.countHolderQueries()
		time.Sleep(3 * time.Minute)
		w.cloud.mu.Lock()
		looks := slices.Clone(w.cloud.checks[before:])
		w.cloud.mu.Unlock()
		for i, at := range []time.Duration{2, 5, 10, 20, 40} {
			if got := looks[i] - began; got < at*time.Second-100*time.Millisecond || got > at*time.Second+100*time.Millisecond {
				t.Errorf("look %d comes %v after the claim, want %v s", i+1, got, at)
			}
		}
		for i := 5; i < len(looks); i++ {
			if gap := looks[i] - looks[i-1]; gap < 24*time.Second || gap > 36*time.Second {
				t.Errorf("look %d comes %v after the one before", i+1, gap)
			}
		}
	})
}
