package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// After `buoy recover`, the lost members may return and be a majority in their own log. raft never tells them of the recovered
// cluster, so each node looks for that cluster when it has a reason to.
const (
	// recoverySearchTimeout bounds one search. It leaves time for a lost packet.
	recoverySearchTimeout = 1500 * time.Millisecond
	// supersededLifetime is how long a node that has found the recovered cluster, and has failed to leave, does not act as a leader.
	supersededLifetime = 10 * time.Second
)

// recoverySearch is the state of the search for a recovered cluster.
type recoverySearch struct {
	searching, yielding bool
	foundAt             time.Time
}

// isSuperseded reports whether this node has just found a recovered cluster, and so must move no address.
func (l *loop) isSuperseded() bool { return time.Since(l.recovery.foundAt) < supersededLifetime }

var errRecoveredWitness = errors.New("buoy recover has made this witness a cluster of its own")

// isRecoveredWitness reports whether the member c is a witness that `buoy recover` has made a cluster of its own, and for which this
// node does not give up its cluster.
func (l *loop) isRecoveredWitness(c fsm.Contact) bool {
	return c.Member.Role == fsm.RoleWitness && c.Recovery.By == c.ID && c.Supersedes(l.Contact()) && !l.Members.IsSupersededBy(c)
}

// searchForRecoveryIfDue starts a search if this node has been without a leader, or if something else moves an address. A
// recovered node keeps searching while it is alone, because the operator may have recovered another member too.
func (l *loop) searchForRecoveryIfDue() {
	isLoneSurvivor := l.replica.FSM.Recovery().By != "" && len(l.replica.Others()) == 0
	isDue := l.wasLeaderless || isLoneSurvivor || l.isSuperseded() || hasRecentDrift(l.published.Load().status)
	if !isDue || l.recovery.searching || l.replica.ClusterID() == "" {
		return
	}
	l.recovery.searching = true
	l.wg.Go(func() {
		l.searchForRecovery(l.ctx)
		l.postRoutineToLoop(func(l *loop) { l.recovery.searching = false })
	})
}

// hasRecentDrift reports whether an address is at a machine outside of the cluster, or had to be moved back recently.
func hasRecentDrift(s *diagnosis.Facts) bool {
	isLost := func(a view.Address) bool { return a.Holder == "" && a.Instance != "" }
	isRepair := func(t fsm.Transition) bool {
		return t.Code == fsm.MoveDrift && t.Age(time.Now()) < externalChangeWindow
	}
	return slices.ContainsFunc(s.Addresses, isLost) || slices.ContainsFunc(s.History, isRepair)
}

// searchForRecovery looks for a recovered cluster, and tells the loop if there is one.
func (n *Node) searchForRecovery(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, recoverySearchTimeout)
	defer cancel()
	if c, found := n.Members.FindRecoveredCluster(ctx); found {
		n.postToLoop(func(l *loop) { l.yieldTo(c) })
	}
}

// yieldTo stops this node from moving addresses, and starts to end its membership. c is a member of the recovered cluster.
func (l *loop) yieldTo(c fsm.Contact) {
	l.recovery.foundAt = time.Now()
	if l.recovery.yielding {
		return
	}
	l.recovery.yielding = true
	l.wg.Go(func() {
		isMember, err := l.Members.YieldTo(l.ctx, c)
		if err != nil && l.ctx.Err() == nil {
			l.warnOfFailedYield(c, err)
		}
		l.postToLoop(func(l *loop) {
			l.recovery.yielding = false
			if isMember {
				l.recovery.foundAt = time.Time{}
			}
		})
	})
}

// warnOfFailedYield tells the operator that this node is still a member of the cluster that the cluster of c has replaced.
func (n *Node) warnOfFailedYield(c fsm.Contact, err error) {
	self := n.cfg.Member.Name
	f := view.NewFinding(view.Ineligible, fmt.Sprintf("%s runs a recovered cluster, and %s has failed to give up the old one", c.Name, self)).
		Because("superseded", c.Name).
		Advise("stop buoy on %s, move its data directory away, and let it join as a new node", self).About(self).WithDetails(err.Error())
	if n.Members.Warnings.Add("superseded", f, supersededLifetime) {
		n.log.Error("the cluster was recovered without this node, which cannot leave", "member", c.Name, "error", err)
	}
}
