package datadir

import (
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// Log is the state that results from applying the log entries, committed or not. A node needs the members' addresses in this
// state to find a leader, and raft applies no entry until there is a leader.
type Log struct {
	Last    uint64 // the index of its last entry
	Command uint64 // the index of its last command
	State   *fsm.FSM
}

// Log reads the entries after the newest snapshot. Older entries may have a gap and outdated addresses (see checkLog).
func (d *Dir) Log() (Log, error) { return d.applyLog(fsm.New()) }

// applyLog is Log, which applies the entries to state.
func (d *Dir) applyLog(state *fsm.FSM) (Log, error) {
	l := Log{State: state}
	snapshots, err := d.Snapshots.List()
	if err != nil {
		return l, err
	}
	next := uint64(1)
	if len(snapshots) > 0 {
		next = snapshots[0].Index + 1
	}
	l.Last, err = d.Logs.LastIndex()
	if err != nil {
		return l, err
	}
	for ; next <= l.Last; next++ {
		var entry raft.Log
		if err := d.Logs.GetLog(next, &entry); err != nil {
			return l, err
		}
		if entry.Type == raft.LogCommand {
			l.State.Apply(&entry)
			l.Command = next
		}
	}
	return l, nil
}

// HasCluster reports whether the node has formed or joined a cluster, which always leaves an entry or a snapshot.
func (d *Dir) HasCluster() bool {
	last, _ := d.Logs.LastIndex() // Open has read both stores.
	snapshots, _ := d.Snapshots.List()
	return last > 0 || len(snapshots) > 0
}

// ResetInterruptedInit resets the term after an interrupted init, so that init can be repeated. The stored term is safe to
// reset if the node has no log entries and has not voted.
func (d *Dir) ResetInterruptedInit() error {
	last, err := d.Logs.LastIndex()
	if err != nil {
		return err
	}
	snapshots, err := d.Snapshots.List()
	// For a missing key the store returns 0 and an error.
	term, _ := d.Stable.GetUint64(keyTerm)
	voted, _ := d.Stable.GetUint64(keyVoteTerm)
	if err != nil || last > 0 || len(snapshots) > 0 || voted > 0 || term == 0 {
		return err
	}
	return d.Stable.SetUint64(keyTerm, 0)
}
