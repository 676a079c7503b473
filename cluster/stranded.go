package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// searchInterval is the time between two searches for a better informed leader. A new leader waits as long before the first
	// search, because it takes a silent holder for reachable at first.
	searchInterval = 5 * time.Second
	// After a handover to such a leader, the next one waits for strandedDelay. The delay doubles each time, up to maxStrandedDelay.
	strandedDelay    = 30 * time.Second
	maxStrandedDelay = 2 * time.Minute
)

// leaderSearch is the state of a leader that looks for a member which hears more balancers.
type leaderSearch struct {
	running bool
	due     time.Time
	found   string // the ID of such a member; "" if there is none
}

// findBetterInformed returns a member that should lead because an address is stranded, and the member hears a balancer that this
// leader does not hear. Until it has found such a member, it keeps asking the other leaders.
func (l *loop) findBetterInformed(d placement.Decision, leaders []placement.Candidate, now time.Time) (placement.Candidate, bool) {
	t := l.lead
	if now.Sub(t.leadsSince()) < searchInterval {
		return placement.Candidate{}, false
	}
	if !slices.ContainsFunc(d.Placements, isStranded) {
		l.strandedBackoff, t.search.found = backoff{}, ""
		return placement.Candidate{}, false
	}
	if i := slices.IndexFunc(leaders, func(c placement.Candidate) bool { return c.Member.ID == t.search.found }); i >= 0 {
		b := l.strandedBackoff
		l.strandedBackoff = backoff{b.failures + 1, now.Add(clock.Backoff(strandedDelay, maxStrandedDelay, b.failures))}
		t.search.found = ""
		return leaders[i], true
	}
	unheard := slices.DeleteFunc(slices.Clone(d.Members), func(c placement.Candidate) bool {
		return c.Reachable || c.Drained || c.Member.Role != fsm.RoleBalancer
	})
	if len(unheard) == 0 || t.search.running || t.search.due.After(now) || l.strandedBackoff.until.After(now) {
		return placement.Candidate{}, false
	}
	t.search.running = true
	l.wg.Go(func() {
		found := l.askWhoHears(t.ctx, leaders, unheard)
		l.postToLoop(func(*loop) { t.search = leaderSearch{due: time.Now().Add(searchInterval), found: found} })
	})
	return placement.Candidate{}, false
}

func isStranded(p placement.Placement) bool { return p.Stranded }

// askWhoHears returns the ID of the first of the other leaders that gets an answer from one of the unheard members, or "".
func (n *Node) askWhoHears(ctx context.Context, leaders, unheard []placement.Candidate) string {
	for _, asked := range leaders {
		for _, c := range unheard {
			if asked.Member.ID == n.cfg.Member.ID {
				continue
			}
			answer, err := n.cfg.Peers.Confirm(ctx, asked.Member.ID, n.replica.AddressOf(asked.Member.ID), fsm.LostQuery{Member: c.Member.ID})
			if err == nil && !answer.Lost {
				return asked.Member.ID
			}
		}
	}
	return ""
}
