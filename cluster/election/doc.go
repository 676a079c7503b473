// Package election finds out quickly when a member is lost and, if that member was the leader, makes this node stand for
// election. raft's own timers would do the same some heartbeat timeouts later. Only raft grants and counts votes.
//
// ../DESIGN.md explains the rules, under "Lost members" and "What raft is trusted with".
package election
