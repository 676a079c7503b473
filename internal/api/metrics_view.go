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
type collector func(metricWriter)

var _ prometheus.Collector = collector(nil)

// Describe describes nothing, because the set of metrics changes with the leader.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect calls the function.
func (c collector) Collect(ch chan<- prometheus.Metric) { c(ch) }

// metricWriter receives the metrics of one scrape.
type metricWriter chan<- prometheus.Metric

// writeGauge writes the gauge buoy_NAME. labels are pairs of a name and a value.
func (m metricWriter) writeGauge(name, help string, value float64, labels ...string) {
	m.writeMetric(prometheus.GaugeValue, name, help, value, labels...)
}

// writeCounter writes the counter buoy_NAME.
func (m metricWriter) writeCounter(name, help string, value float64) {
	m.writeMetric(prometheus.CounterValue, name, help, value)
}

func (m metricWriter) writeMetric(kind prometheus.ValueType, name, help string, value float64, labels ...string) {
	var names, values []string
	for pair := range slices.Chunk(labels, 2) {
		names = append(names, pair[0])
		values = append(values, pair[1])
	}
	desc := prometheus.NewDesc("buoy_"+name, help, names, nil)
	m <- prometheus.MustNewConstMetric(desc, kind, value, values...)
}

// writeBool writes a gauge that is 1 if on is true, and otherwise 0.
func (m metricWriter) writeBool(name, help string, on bool, labels ...string) {
	value := 0.
	if on {
		value = 1
	}
	m.writeGauge(name, help, value, labels...)
}

// writeView writes the metrics of a node's own view.
func (m metricWriter) writeView(s view.Diagnosis) {
	leader, known := s.Leader()
	m.writeBool("has_leader", "Whether this node knows a leader.", known)
	m.writeBool("is_leader", "Whether this node leads.", leader.Self)
	m.writeGauge("raft_term", "Raft's term; it rises with each election.", float64(s.Raft.Term))
	m.writeBool("pair", "Whether the members are a pair, in which only one member votes.", s.Pair)
	m.writeBool("paused", "Whether an operator has paused moves of the floating IPs.", s.Paused != nil)
	for _, member := range s.Members {
		m.writeBool("member_drained", "Whether an operator has taken a member out of service.", member.Drain != nil, "member", member.ID)
	}
	if !known || leader.Self {
		m.writeGauge("problems", "Number of problems that make buoy status exit with 1, or give clients errors.", float64(s.CountUnsettled()))
		m.writeFindings(s.Problems)
	}
	if leader.Self {
		m.writeCluster(s)
	}
	self, _ := s.Member(s.Self)
	m.writeGauge("info", "Always 1. Members of one role must agree in config_digest.", 1, "role", string(self.Role), "version", s.Version, "config_digest", self.ConfigDigest)
	for _, state := range memberStates {
		if state != view.StateUnreachable { // Only other nodes can see that a node is unreachable.
			m.writeBool("state", "1 for the state that this node is in, else 0; all are 0 if it is not in a cluster.", self.State == state, "state", string(state))
		}
	}
	if self.ID == "" {
		return // The node is in no cluster, so its health is not known.
	}
	m.writeGauge("priority", "Priority as configured.", float64(self.Priority))
	m.writeGauge("effective_priority", "Priority including the weights of the checks.", float64(self.EffectivePriority))
	for _, c := range self.Checks {
		m.writeBool("check_passing", "Whether a health check passes.", c.OK, "check", c.Name)
		for _, name := range c.Missing {
			m.writeBool("backend_missing", "1 for each backend of HAProxy that has no working server.", true, "check", c.Name, "backend", name)
		}
	}
}

// writeFindings writes how many findings there are of each kind.
func (m metricWriter) writeFindings(found []view.Finding) {
	type kind struct{ code, health, member string }
	counts := map[kind]int{}
	for _, f := range found {
		counts[kind{string(f.Code), string(f.Health), f.Member}]++
	}
	for k, n := range counts {
		m.writeGauge("findings", "Number of findings that buoy status shows.", float64(n), "code", k.code, "health", k.health, "member", k.member)
	}
}

// writeCluster writes the metrics of all members and addresses, which only the leader knows.
func (m metricWriter) writeCluster(s view.Diagnosis) {
	count := map[view.MemberState]int{}
	eligible := 0
	for _, member := range s.Members {
		count[member.State]++
		if member.Eligible {
			eligible++
		}
		m.writeBool("member_reachable", "Whether a member answers the leader.", member.State != view.StateUnreachable, "member", member.ID)
		m.writeBool("member_off", "Whether a member was shut down cleanly.", member.Off, "member", member.ID)
		if reachable := member.PubliclyReachable; reachable != nil {
			m.writeBool("member_publicly_reachable", "Whether clients would reach a balancer; absent if that is not known.", *reachable, "member", member.ID)
		}
		bridge := cmp.Or(member.Bridge, &view.Bridge{})
		m.writeBool("member_bridged", "Whether other balancers serve a member's clients through the bridge.", member.Bridge != nil, "member", member.ID)
		m.writeGauge("bridge_connections", "Connections of a member's clients that the bridge relays.", float64(bridge.Connections), "member", member.ID)
	}
	for _, state := range memberStates {
		m.writeGauge("members", "Number of members in a state.", float64(count[state]), "state", string(state))
	}
	m.writeGauge("eligible_members", "Number of members that are eligible to hold the floating IPs, including the holder.", float64(eligible))
	m.writeGauge("spare_voters", "Number of voters that can fail while a leader can still be elected.", float64(s.Raft.Tolerates))
	for _, ip := range s.JudgeClients().Addresses {
		held := s.IsHeld(ip)
		m.writeBool("address_held", "Whether a member that can serve has the floating IP, according to the cloud's last answer.", held, "ip", ip.IP.String())
		if ip.VerifiedAt != nil {
			m.writeGauge("address_verified_timestamp_seconds", "When the cloud last confirmed the holder of the floating IP.", float64(ip.VerifiedAt.UnixMilli())/1000, "ip", ip.IP.String())
		}
	}
}
