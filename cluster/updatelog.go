package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/replica"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// afterOrder is how long other entries wait after an order has begun: each one keeps the disks busy.
	afterOrder = 100 * time.Millisecond
	// writeRetry is the pause after entries that could not be committed.
	writeRetry = time.Second
	// wedgedAfter is how long commits may fail before the process ends.
	wedgedAfter = 15 * time.Second
	// proofFresh is how long the last commit proves that this leader can commit.
	proofFresh = time.Second
)

// updateLog commits what the log does not say yet. The next step repeats what has failed. It returns when to try again;
// zero if it need not wait.
func (l *loop) updateLog(v fsm.View, now time.Time) time.Time {
	t := l.lead
	if t.writing || t.handingOver || now.Before(t.writeAt) {
		return time.Time{}
	}
	moves := len(t.unlogged)
	state := l.replica.State()
	commands := slices.Concat(l.missing(state, now), fsm.BackendEntries(v, now), fsm.ProofEntries(v), t.unlogged)
	switch after := t.orderedAt.Add(afterOrder); {
	case len(commands) == 0:
		return time.Time{}
	case moves == 0 && now.Before(after):
		return after
	}
	t.writing = true
	urgent := moves > 0 || watchersWaitFor(commands, state)
	l.wg.Go(func() {
		err := l.applyAll(t.ctx, commands)
		l.post(func(l *loop) { l.logUpdated(t, moves, urgent, err) })
	})
	return time.Time{}
}

// logUpdated handles the end of updateLog, which has written the first moves of t.unlogged. urgent says that the
// followers need the entries at once.
func (l *loop) logUpdated(t *leaderState, moves int, urgent bool, err error) {
	t.writing = false
	if err != nil {
		t.writeAt = time.Now().Add(writeRetry)
		l.log.Debug("state not committed", "error", err)
		return
	}
	t.unlogged = t.unlogged[moves:]
	if urgent && l.lead == t { // followers learn with the next entry that these are committed
		t.untold = t.proving // that entry may have left before
		l.prove()
	}
}

// applyAll proposes all commands at once and in order, so that they share a round trip.
func (n *Node) applyAll(ctx context.Context, commands []fsm.Command) error {
	var futures []raft.ApplyFuture
	for _, c := range commands {
		data, err := c.Encode()
		if err != nil {
			return err
		}
		futures = append(futures, n.replica.Raft.Apply(data, replica.ApplyTimeout))
	}
	var errs error
	for _, f := range futures {
		errs = errors.Join(errs, n.replica.Await(ctx, f, replica.ApplyTimeout))
	}
	return errs
}

// missing returns what the log does not say yet, besides the moves.
func (l *loop) missing(s fsm.State, now time.Time) []fsm.Command {
	var out []fsm.Command
	if s.ClusterID == "" {
		out = l.Members.Found()
	}
	addresses := map[string]string{}
	for _, server := range l.replica.Servers() {
		addresses[string(server.ID)] = string(server.Address)
	}
	for id := range s.Members {
		if addresses[id] == "" { // its removal was interrupted
			out = append(out, fsm.Command{Remove: &fsm.Remove{Member: id}})
		}
	}
	self, report := l.self.get()
	out = append(out, missingOf(s, self, report)...)
	for id, p := range l.lead.peers {
		if m := p.contact.Member; !p.answered.IsZero() && p.contact.ID == id && addresses[id] != "" {
			m.Address = addresses[id] // where it answers, whatever it says itself
			out = append(out, missingOf(s, m, p.contact.Report)...)
		}
	}
	for _, c := range s.Claims {
		// The holder has lost its data directory and joined anew: its machine still has the address.
		if id := s.MemberWith(c.Instance).ID; s.Members[c.Holder].ID == "" && id != "" {
			c.Holder = id
			out = append(out, fsm.Command{Claim: &c})
		}
	}
	ends, _ := s.ExpiredDrains(now)
	return append(out, ends...)
}

func missingOf(s fsm.State, m fsm.Member, r fsm.Report) []fsm.Command {
	var out []fsm.Command
	if s.Members[m.ID] != m {
		out = append(out, fsm.Command{Member: &m})
	}
	if r.Supersedes(s.Reports[m.ID]) {
		out = append(out, fsm.Command{Report: &r})
	}
	return out
}

// prove commits a barrier, and ends the process if that fails for too long. raft's state Leader proves nothing.
func (l *loop) prove() {
	t := l.lead
	if t.proving || t.handingOver {
		return
	}
	t.proving = true
	l.wg.Go(func() {
		err := l.proveProgress(t.ctx)
		l.post(func(l *loop) { l.proved(t, err) })
	})
}

// proveAgain calls prove unless that has just succeeded: the entry would delay the next ticket. It runs with each check
// of an address, because a leader at rest writes nothing else.
func (l *loop) proveAgain() {
	if time.Since(l.lead.provedAt) > proofFresh {
		l.prove()
	}
}

func (l *loop) proved(t *leaderState, err error) {
	t.proving = false
	switch {
	case errors.Is(err, ErrCannotCommit):
		l.ended = err
	case err == nil && l.lead == t:
		t.provedAt = time.Now()
		if t.untold {
			t.untold = false
			l.prove()
		}
		l.checkReady()
	}
}

// proveProgress commits a barrier, and repeats that each second until it succeeds or ctx ends with the term. The error
// is ErrCannotCommit if this node has led all the while.
func (n *Node) proveProgress(ctx context.Context) error {
	began := time.Now()
	for {
		err := n.replica.Await(ctx, n.replica.Raft.Barrier(replica.ApplyTimeout), replica.ApplyTimeout)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if !n.replica.Leads() {
			began = time.Now() // the loop is about to learn that
		}
		if failing := time.Since(began); failing > wedgedAfter {
			stacks := make([]byte, 1<<20)
			stacks = stacks[:runtime.Stack(stacks, true)]
			n.log.Error("this node leads but commits nothing", "for", failing, "error", err, "goroutines", string(stacks))
			return fmt.Errorf("%w: it leads, and has committed nothing for %v: %w", ErrCannotCommit, failing.Round(time.Millisecond), err)
		}
		if err := clock.Sleep(ctx, writeRetry); err != nil {
			return err
		}
	}
}
