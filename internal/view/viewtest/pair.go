package viewtest

import (
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
)

// Pair returns the leader's view of a healthy pair: lb1 has the address, and lb2 has the vote. The caller may change the result,
// and must then call Complete.
func Pair(now time.Time) *diagnosis.Facts {
	s := newHealthyStatus(now, "cloud")
	s.Pair, s.Members, s.Backends = true, s.Members[:2], nil
	s.Members[0].Voter = false
	s.Successors = []string{"lb2"}
	s.Raft.Leader, s.Raft.Voters, s.LeaderID = "lb2", 1, "lb2-x"
	s.Self, s.Node.ID, s.Node.Name, s.Node.Address = "lb2", "lb2-x", "lb2", s.Members[1].Address
	return s
}
