package fsm

import (
	"net/netip"
	"slices"
	"time"
)

// RouteSettleTime is how long packets may need to follow a move that the cloud has confirmed.
const RouteSettleTime = 10 * time.Second

// Proof records that one kind of probe has been steady for a floating IP. Only then does its silence mean anything.
type Proof struct {
	IP   netip.Addr `json:"ip"`
	Kind ProbeKind  `json:"kind"`
	Port uint16     `json:"port,omitempty"`
	// Member is the ID of the last holder at which the probe was steady. In a Command, a Proof without it deletes the record.
	Member string `json:"member,omitempty"`
	// Lost says that the probe gets no answer from the present holder. It asks the holder to look for new clients.
	Lost bool `json:"lost,omitempty"`
}

func (p Proof) sameProbe(other Proof) bool {
	return p.IP == other.IP && p.Kind == other.Kind && p.Port == other.Port
}

// putProof replaces or deletes the Proof of the same probe.
func (s *State) putProof(p Proof) {
	s.Proofs = slices.DeleteFunc(s.Proofs, p.sameProbe)
	if p.Member != "" {
		s.Proofs = append(s.Proofs, p)
	}
}

// ProofEntries returns what the log does not say yet about proofs. v comes from JudgeReach.
func ProofEntries(v View) (entries []Command) {
	for _, a := range v.Addresses {
		for _, p := range a.Reach.Proofs {
			if !slices.Contains(v.Proofs, p) {
				entries = append(entries, Command{Proof: &p})
			}
		}
	}
	return entries
}

// LastMove is how a floating IP came to its holder.
type LastMove struct {
	// Code is the cause, and From the name of the former holder. The repair of a drift changes neither.
	Code Code
	From string
	// At is when the cloud last confirmed a move, by this machine's clock; zero if the history has none.
	At time.Time
	// Next is the cause of the move that is decided and not confirmed yet; empty if there is none.
	Next Code
}

// LastMove returns how ip came to its holder.
func (s State) LastMove(ip netip.Addr, now time.Time) (m LastMove) {
	m.Next = s.Orders[ip].Code
	for _, t := range slices.Backward(s.Transitions) {
		if t.IP != ip {
			continue
		}
		if m.At.IsZero() {
			m.At = now.Add(-t.Age(now))
		}
		if t.Code != MoveDrift {
			m.Code, m.From = t.Code, t.From
			break
		}
	}
	return m
}

// Settled reports whether packets have had the time to follow the move.
func (m LastMove) Settled(now time.Time) bool {
	return m.At.IsZero() || now.Sub(m.At) >= RouteSettleTime
}

// isForReach reports whether c is the cause of a move of an address that clients did not reach.
func (c Code) isForReach() bool { return c == ReasonCutOff || c == ReasonAddressSilent }
