package fsm

import (
	"net/netip"
	"time"
)

// This file follows the clients of an address on an own network from one holder to the next. It serves only a warning:
// see "Whether the clients follow a move" in cluster/outside/DESIGN.md.

// Traffic is what a balancer has seen of the clients of one floating IP, since it last became the holder or started.
// The empty value means that the balancer does not look for them.
type Traffic string

// The kinds of traffic.
const (
	// TrafficUnseen means that the balancer is a standby, or has seen no client yet.
	TrafficUnseen Traffic = "unseen"
	// TrafficFrequent and TrafficSparse mean that the holder has regular clients, or had them at most a minute ago.
	TrafficFrequent Traffic = "frequent"
	TrafficSparse   Traffic = "sparse"
	// TrafficIrregular means that no client is overdue, and none can be expected at the next holder: clients have come,
	// but not regularly, or the holder cannot see all of them.
	TrafficIrregular Traffic = "irregular"
	// TrafficMissing means that the holder has waited for ExpectedClients.Timeout, and has seen no client.
	TrafficMissing Traffic = "missing"
	// TrafficLongMissing means that the warning about that has lasted long enough for its alert, under this holder.
	TrafficLongMissing Traffic = "long_missing"
)

// TrafficAt returns the Traffic that the member reports for ip.
func (r Report) TrafficAt(ip netip.Addr) Traffic {
	if r.Outside == nil {
		return ""
	}
	return r.Outside.Traffic[ip]
}

// ExpectedClients records that an address has had regular clients. The holders' reports change it, and it needs no
// command of its own. It outlasts the report of the holder that had the clients, which a move or a restart replaces.
type ExpectedClients struct {
	// SeenBy is the name of the last holder that had the clients. It is empty once they are no longer expected.
	SeenBy string `json:"seen_by,omitempty"`
	// AreSparse says that SeenBy has reported TrafficSparse.
	AreSparse bool `json:"sparse,omitempty"`
	// HasMoved says that the address has left SeenBy since, even if it has returned.
	HasMoved bool `json:"moved,omitempty"`
	// AreMissing and AreLongMissing say that a later holder has reported TrafficMissing and TrafficLongMissing.
	AreMissing     bool `json:"missing,omitempty"`
	AreLongMissing bool `json:"long_missing,omitempty"`
}

// Timeout returns how long a holder waits for the first of these clients. That is at least twelve of the average gaps
// between the last five that were regular. They may still have been the end of a burst.
func (e ExpectedClients) Timeout() time.Duration {
	if e.AreSparse {
		return 3 * time.Minute
	}
	return time.Minute
}

// abandon returns the record of clients that are no longer expected. It keeps AreMissing, so that no alert says that
// they have come back.
func (e ExpectedClients) abandon() ExpectedClients { return ExpectedClients{AreMissing: e.AreMissing} }

// noteTraffic updates the expected clients of the addresses that the member of report holds.
func (s *State) noteTraffic(report Report) {
	for ip, record := range s.Claims {
		if record.Holder != report.Member {
			continue
		}
		expected := s.ExpectedClients[ip]
		switch traffic := report.TrafficAt(ip); traffic {
		case TrafficFrequent, TrafficSparse:
			expected = ExpectedClients{SeenBy: s.memberName(report.Member), AreSparse: traffic == TrafficSparse}
		case TrafficIrregular:
			expected = ExpectedClients{}
		case TrafficMissing, TrafficLongMissing:
			if expected.HasMoved {
				expected.AreMissing = true
				expected.AreLongMissing = expected.AreLongMissing || traffic == TrafficLongMissing
			} else {
				expected = expected.abandon() // The holder has only restarted, so the clients have left by themselves.
			}
		default:
			continue
		}
		s.putExpectedClients(ip, expected)
	}
}

// passOnExpectedClients runs before next becomes the Holding of its address. It expects no clients at the next holder
// if the traffic of the former holder is not known.
func (s *State) passOnExpectedClients(next Holding) {
	former, expected := s.Claims[next.IP].Holder, s.ExpectedClients[next.IP]
	if former == next.Holder || expected.SeenBy == "" {
		return
	}
	expected.HasMoved = true
	if report, isMember := s.Reports[former]; isMember && report.TrafficAt(next.IP) == "" {
		expected = expected.abandon()
	}
	s.putExpectedClients(next.IP, expected)
}

func (s *State) putExpectedClients(ip netip.Addr, expected ExpectedClients) {
	if expected == (ExpectedClients{}) {
		delete(s.ExpectedClients, ip)
		return
	}
	s.ExpectedClients[ip] = expected
}
