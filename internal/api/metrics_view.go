package api

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/buoy-lb/buoy/internal/view"
)

// memberStates are the states by which members are counted.
var memberStates = []view.MemberState{
	view.StateMaster, view.StateClaiming, view.StateBackup, view.StateFault, view.StateDrained, view.StateWitness, view.StateUnreachable,
}

// collector is a prometheus.Collector whose function writes the metrics of one scrape.
type collector func(sink)

var _ prometheus.Collector = collector(nil)

// Describe describes nothing, because the set of metrics changes with the leader.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect calls the function.
func (c collector) Collect(ch chan<- prometheus.Metric) { c(ch) }

// sink receives the metrics of one scrape.
type sink chan<- prometheus.Metric

// set writes the gauge buoy_NAME. labels are pairs of a name and a value.
func (m sink) set(name, help string, value float64, labels ...string) {
	m.write(prometheus.GaugeValue, name, help, value, labels...)
}

// count writes the counter buoy_NAME.
func (m sink) count(name, help string, value float64) {
	m.write(prometheus.CounterValue, name, help, value)
}

func (m sink) write(kind prometheus.ValueType, name, help string, value float64, labels ...string) {
	var names, values []string
	for pair := range slices.Chunk(labels, 2) {
		names, values = append(names, pair[0]), append(values, pair[1])
	}
	desc := prometheus.NewDesc("buoy_"+name, help, names, nil)
	m <- prometheus.MustNewConstMetric(desc, kind, value, values...)
}

// flag writes a metric that is 1 or 0.
func (m sink) flag(name, help string, on bool, labels ...string) {
	value := 0.
	if on {
		value = 1
	}
	m.set(name, help, value, labels...)
}

// view writes the metrics of a node's own view.
func (m sink) view(s view.Status) {
	leader, known := s.Leader()
	m.flag("has_leader", "Whether this node knows a leader.", known)
	m.flag("is_leader", "Whether this node leads.", leader.Self)
	m.set("raft_term", "Raft's term; it rises with each election.", float64(s.Raft.Term))
	m.flag("paused", "Whether an operator has paused moves of the floating IPs.", s.Paused != nil)
	for _, member := range s.Members {
		m.flag("member_drained", "Whether an operator has taken a member out of service.", member.Drain != nil, "member", member.ID)
	}
	if !known || leader.Self {
		m.set("problems", "Number of problems that make buoy status exit with 1.", float64(s.CountUnsettled()))
		m.findings(s.Problems)
	}
	if leader.Self {
		m.cluster(s)
	}
	self, _ := s.Member(s.Self)
	m.set("info", "Always 1. Members of one role must agree in config_digest.", 1, "role", string(self.Role), "version", s.Version, "config_digest", self.ConfigDigest)
	for _, is := range memberStates {
		if is != view.StateUnreachable { // only other nodes can see that
			m.flag("state", "1 for the state that this node is in, else 0; all are 0 if it is not in a cluster.", self.State == is, "state", string(is))
		}
	}
	if self.ID == "" {
		return // it is in no cluster, so its health is not known
	}
	m.set("priority", "Priority as configured.", float64(self.Priority))
	m.set("effective_priority", "Priority including the weights of the checks.", float64(self.EffectivePriority))
	for _, c := range self.Checks {
		m.flag("check_passing", "Whether a health check passes.", c.OK, "check", c.Name)
		for _, name := range c.Missing {
			m.flag("backend_missing", "1 for each backend of HAProxy that has no working server.", true, "check", c.Name, "backend", name)
		}
	}
}

// findings writes how many findings there are of each kind.
func (m sink) findings(found []view.Finding) {
	count := map[[3]string]int{}
	for _, f := range found {
		count[[3]string{string(f.Code), string(f.Health), f.Member}]++
	}
	for kind, n := range count {
		m.set("findings", "Number of findings that buoy status shows.", float64(n), "code", kind[0], "health", kind[1], "member", kind[2])
	}
}

// cluster writes the metrics of all members and addresses, which only the leader knows.
func (m sink) cluster(s view.Status) {
	count, eligible := map[view.MemberState]int{}, 0
	for _, member := range s.Members {
		count[member.State]++
		if member.Eligible {
			eligible++
		}
		m.flag("member_reachable", "Whether a member answers the leader.", member.State != view.StateUnreachable, "member", member.ID)
		m.flag("member_off", "Whether a member was shut down cleanly.", member.Off, "member", member.ID)
		if reachable := member.PubliclyReachable; reachable != nil {
			m.flag("member_publicly_reachable", "Whether clients would reach a balancer; absent if that is not known.", *reachable, "member", member.ID)
		}
		bridge := cmp.Or(member.Bridge, &view.Bridge{})
		m.flag("member_bridged", "Whether other balancers serve a member's clients through the bridge.", member.Bridge != nil, "member", member.ID)
		m.set("bridge_connections", "Connections of a member's clients that the bridge relays.", float64(bridge.Connections), "member", member.ID)
	}
	for _, is := range memberStates {
		m.set("members", "Number of members in a state.", float64(count[is]), "state", string(is))
	}
	m.set("eligible_members", "Number of members that are eligible to hold the floating IPs, including the holder.", float64(eligible))
	m.set("spare_voters", "Number of voters that can fail while a leader can still be elected.", float64(s.Raft.Tolerates))
	for _, ip := range s.Addresses {
		holder, ok := s.Member(ip.Holder)
		here := slices.Contains([]view.AddressState{view.AddressClaimed, view.AddressUnverified, view.AddressPaused}, ip.State)
		m.flag("address_held", "Whether a member that can serve has the floating IP, according to the cloud's last answer.", here && ok && !holder.CannotServe() && ip.CutOff == "", "ip", ip.IP.String())
		if ip.VerifiedAt != nil {
			m.set("address_verified_timestamp_seconds", "When the cloud last confirmed the holder of the floating IP.", float64(ip.VerifiedAt.UnixMilli())/1000, "ip", ip.IP.String())
		}
	}
}
