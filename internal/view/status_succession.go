package view

import (
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
)

// StandbyRecoveryTimeout is how long a drain or a leave waits for a failing standby to recover before it is refused.
const StandbyRecoveryTimeout = 20 * time.Second

// Succession says who could take over an address. It is the JSON of placement.Succession.
type Succession struct {
	// From is the member that holds the address or, during a move, receives it. To would take over from that member; it is empty if
	// no member could.
	From string `json:"from"`
	To   string `json:"to"`
	// Ranking lists the eligible members in the order in which the bridge uses them.
	Ranking []string `json:"ranking"`
	// Avoided lists those of them that would serve clients worse than the best standby. It is missing if there are none.
	Avoided []string `json:"avoided,omitempty"`
	// Obstacle says what speaks against a drain or a leave of From, and Reason names the faults of the standbys. Each is missing if
	// there is none.
	Obstacle placement.Obstacle `json:"obstacle,omitempty"`
	Reason   string             `json:"reason,omitempty"`
	// Loss says what the clients of From may lose on To. It is missing if they are not known to lose anything.
	Loss string `json:"loss,omitempty"`
}

// FindObstacle returns the address of member that has the most lasting obstacle to a planned move. The Succession of the result is
// never nil, and has no Obstacle if nothing speaks against moving all addresses of member.
func (s Status) FindObstacle(member string) Address {
	worst := Address{Succession: &Succession{}}
	for _, ip := range s.Addresses {
		if ip.Succession != nil && ip.Succession.From == member && ip.Succession.Obstacle.IsWorseThan(worst.Succession.Obstacle) {
			worst = ip
		}
	}
	return worst
}

// RankForRelay returns the members to which the bridge on this node should relay clients, best first. The list may include this
// node. It is empty without a leader. avoided are the members that should be the last resort.
func (s Status) RankForRelay() (names, avoided []string) {
	var ip Address // the first address of this node, or else the first address
	for i, each := range s.Addresses {
		if i == 0 || (each.Holder == s.Self && ip.Holder != s.Self) {
			ip = each
		}
	}
	if ip.Succession == nil {
		return nil, nil
	}
	return ip.Succession.Ranking, ip.Succession.Avoided
}
