// Package model is a model checker. It asks whether any order of events can break a safety rule, by visiting every state that
// three nodes, a simplified Raft and a cloud can reach. The decisions come from the real placement.Decide, placement.NextStep and
// placement.Leaders. The search is breadth first, so a violation comes with a shortest trace.
//
//	BUOY_TESTS=gate go test -v -run SimRules ./test/model  # 5 steps, at most 2 faults; logs the number of states
//	BUOY_MODEL_DEPTH=100 BUOY_MODEL_FAULTS=1 BUOY_TESTS=gate go test -v -run SimRules ./test/model  # any length
//
// Add a fault to world.go, and a rule to invariants.go. For a new rule, add a bug that breaks it to TestSimSeededBugs.
//
// # The rules
//
//	I0  Each term has at most one leader. This checks the model itself.
//	I1  No two nodes hold a valid ticket.
//	I2  No write is sent without a valid ticket.
//	I3  The address moves only to a member that the leader knows as eligible, and not to a member without
//	    its public link while another still has that link.
//	I4  The address leaves a healthy holder with a public link only for a higher priority, or on request.
//	I5  No write names a member that is unfit at that moment.
//	I6  Once faults stop, the address settles on the best fit node of a majority, after at most two
//	    automatic orders. That node becomes the leader, and nothing moves again.
//	I7  Every decision has a readable reason.
//	I8  A fast election never deposes a live leader.
//
// # What is modelled
//
// Nodes crash, restart or pause. Single links or all of a node's links are cut, in both directions. Health changes, and the
// leader learns of it late. Elections happen despite a live leader, and a deposed leader notices late. An operator requests a
// transfer, someone else moves the address, and writes take effect late.
//
// These events happen in any order, starting from a settled cluster, from one in which lb1 has just got a ticket, and from a cold
// start. Repairs do not count as faults. From every state found, the checker then follows the cluster until it settles.
//
// All nodes share one clock, and a ticket lasts two ticks, so the 5 % margin for clock drift is not modelled. Other timers fire
// at any time. An election is a single step, and so is replicating the Raft log. A log is reduced to its position and its applied
// state. Drained and stopping count as failed.
//
// Not modelled: several addresses, probes, damping, preempt_delay, members that cannot write to the cloud, membership changes,
// and tickets queued across a change of leader.
//
// # The vote of a pair
//
// A second model, in vote*.go, checks how the members of a pair pass their single vote, using the real placement.NextVoteStep and
// placement.ChooseVoter. voteraft.go and votelog.go reimplement hashicorp/raft's rules with complete logs: compare them with its
// source when that dependency changes. votesteps.go defines the events, and votechecks.go the rules:
//
//	V1  No two nodes can commit, so no two can get a ticket. I1 covers a former leader's ticket.
//	V2  No committed entry is lost.
//	V3  From every state, if all nodes restart and faults stop, some node can be elected and commit.
//	V4  The vote then settles on the standby, which can restart, be elected and commit without the holder.
//
// At any time, a leader may grant the vote, hand over, take the vote or step down. That covers every move, a stopping daemon, and
// switching `pair` off. A node may crash after any write. Any message may be lost, and one at a time may be delayed indefinitely.
// A third member may join, whether or not the partner has its vote back.
//
// The model omits some of the daemon's guards, which proves that V1 and V2 do not depend on them: a voter may campaign without a
// pre-vote, a node that knows a leader still grants votes, a late TimeoutNow bypasses election.Refuse, and a partner gets its
// vote without having the log. For V3 and V4, only a voter may campaign, after a pre-vote.
//
//	BUOY_TESTS=release go test -v -run Vote ./test/model
//
// Each search limits the terms, the log's length and its commands. Three terms and seven entries let the vote pass to the partner
// and back. TestVoteMutants breaks one rule at a time, and logs the shortest failing trace. The mutant that does not wait for the
// remaining voters needs a third member, because in a pair only the leader remains.
//
// Not modelled: snapshots, removing a member, `buoy recover`, lost disks, and how long an election takes.
package model
