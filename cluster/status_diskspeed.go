package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/internal/diskspeed"
	"github.com/buoy-lb/buoy/internal/view"
)

// remeasureInterval is how often a leader whose last commit was slow measures another commit.
const remeasureInterval = 10 * time.Second

// measuredVoteStore is a raft.StableStore that reports each write to a Meter.
type measuredVoteStore struct {
	raft.StableStore
	meter *diskspeed.Meter
}

// Set stores the candidate of a vote.
func (s measuredVoteStore) Set(key, value []byte) error {
	return s.meter.Measure(diskspeed.Vote, func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 stores a term, unless it is stored already. A candidate that has lost would otherwise store its term again before it
// answers the winner's first heartbeat. On a slow disk, that takes longer than the winner's lease.
func (s measuredVoteStore) SetUint64(key []byte, value uint64) error {
	if stored, err := s.GetUint64(key); err == nil && stored == value {
		return nil
	}
	return s.meter.Measure(diskspeed.Vote, func() error { return s.StableStore.SetUint64(key, value) })
}

// ownWarnings returns the findings about this node that the status of every member shows.
func (n *Node) ownWarnings() []view.Finding {
	return slices.Concat(n.cfg.Warnings(), n.replica.Disk.Warnings(n.cfg.Member.Name))
}

// remeasureSlowCommits commits a barrier now and then while commits are slow. The lifetime of a ticket follows the last commit, and
// a leader at rest commits rarely. So its tickets would stay long after the disks have become fast again.
func (l *loop) remeasureSlowCommits() {
	isSlow := l.replica.CommitAllowance() > ticket.Lifetime
	if isSlow && time.Since(l.lead.barrierCommittedAt) >= remeasureInterval {
		l.startBarrier()
	}
}
