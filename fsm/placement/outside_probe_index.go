package placement

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// probeIndex is a lookup table for the probe results that all members have reported. It is built once per call of Decide, so that
// a query about one address and port does not have to scan every result.
type probeIndex struct {
	// members contains the probe results about each member, keyed by member ID.
	members map[string]*memberProbes
	// records contains, for each floating IP, the Raft log's records of which probes have worked before.
	records map[netip.Addr][]fsm.Proof
}

// probeKey groups the probes of one balancer that test the same thing, whichever member has sent them.
type probeKey struct {
	kind fsm.ProbeKind
	port uint16
	// ip is the floating IP. For probes that use a machine's own public address, it is the unspecified address of the same family
	// (0.0.0.0 or ::), because these probes apply to all floating IPs of that family.
	ip netip.Addr
}

// reportedProbe is a probe result together with the member that sent the probe.
type reportedProbe struct {
	*fsm.Probe
	prober *Candidate
}

// memberProbes collects the probe results that reveal the state of one member's public network.
type memberProbes struct {
	results        map[probeKey][]reportedProbe // the results of the probes that test this member
	ipv4, ipv6     familyProbes
	lossReportedBy []string // the IDs of the members that get only some of their probes of this member answered
	steadyTargets  []string // the IDs of the balancers that reliably answer the probes sent by this member
}

// familyProbes summarizes the probe results for one member in one address family, IPv4 or IPv6.
type familyProbes struct {
	// answersMembers is true if this member answers a probe from at least one other member.
	answersMembers bool
	// getsAnswers is true if at least one probe that this member sends to another member is answered.
	getsAnswers bool
	// answersAtAllPorts is true if the member's own public address answers probes on every client port, and no other member
	// reports intermittent probe failures for it.
	answersAtAllPorts bool
	// api is the result of the member's test connections from its own public address to the cloud's API, or "" if it has reported
	// none.
	api fsm.ProbeResult
}

func newProbeIndex(view View) *probeIndex {
	x := &probeIndex{members: map[string]*memberProbes{}, records: map[netip.Addr][]fsm.Proof{}}
	for _, candidate := range view.Members {
		x.members[candidate.Member.ID] = &memberProbes{results: map[probeKey][]reportedProbe{}}
	}
	for i := range view.Members {
		probes := view.listProbes(view.Members[i])
		for k := range probes {
			x.add(reportedProbe{&probes[k], &view.Members[i]})
		}
	}
	for _, candidate := range view.Members {
		x.noteAnswersAtAllPorts(candidate.Member.ID, candidate.outsideReport())
	}
	for _, record := range view.Proofs {
		x.records[record.IP] = append(x.records[record.IP], record)
	}
	return x
}

func (x *probeIndex) add(probe reportedProbe) {
	prober, target := x.members[probe.prober.Member.ID], x.members[probe.Member]
	if target == nil { // The probed machine has left the cluster. Its results go into an entry that is then discarded.
		target = &memberProbes{results: map[probeKey][]reportedProbe{}}
	}
	key := newProbeKey(probe.Kind, probe.Port, probe.IP)
	target.results[key] = append(target.results[key], probe)
	switch {
	case probe.Kind == fsm.ProbeAPIFromPublicAddress:
		prober.family(probe.IP).api = probe.Result
	case probe.Port != 0 && probe.Result != fsm.ProbeSilent:
		prober.family(probe.IP).getsAnswers, target.family(probe.IP).answersMembers = true, true
	}
	if probe.Result == fsm.ProbeLossy && !slices.Contains(target.lossReportedBy, probe.prober.Member.ID) {
		target.lossReportedBy = append(target.lossReportedBy, probe.prober.Member.ID)
	}
	if probe.Result == fsm.ProbeSteady && probe.Port != 0 && !slices.Contains(prober.steadyTargets, probe.Member) {
		prober.steadyTargets = append(prober.steadyTargets, probe.Member)
	}
}

// noteAnswersAtAllPorts determines, for each public address of the member id, whether probes are answered reliably on every
// client port, and stores the result in the index. outside is the member's own report, which lists its addresses and ports.
func (x *probeIndex) noteAnswersAtAllPorts(id string, outside fsm.Outside) {
	isGood := func(probe reportedProbe) bool {
		return probe.Result == fsm.ProbeSteady || probe.Result == fsm.ProbeAnswered
	}
	for _, ip := range outside.Public {
		lacksAnswer := func(port uint16) bool {
			return !slices.ContainsFunc(x.findProbes(id, fsm.ProbePublicAddress, port, ip), isGood)
		}
		m := x.members[id]
		allPortsAnswer := len(outside.Ports) > 0 && !slices.ContainsFunc(outside.Ports, lacksAnswer)
		m.family(ip).answersAtAllPorts = allPortsAnswer && len(m.lossReportedBy) == 0
	}
}

// newProbeKey returns the index key for the probes of this kind and port that apply to the floating IP ip. A probe that uses a
// machine's own public address applies to all floating IPs of the same family, so only the family of ip goes into its key.
func newProbeKey(kind fsm.ProbeKind, port uint16, ip netip.Addr) probeKey {
	key := probeKey{kind, port, ip}
	if kind == fsm.ProbePublicAddress || kind == fsm.ProbeAPIFromPublicAddress {
		key.ip = netip.IPv6Unspecified()
		if ip.Is4() {
			key.ip = netip.IPv4Unspecified()
		}
	}
	return key
}

// findProbes returns the results that all members have reported for their probes of the member id with this kind and port. It
// includes only probes that use the floating IP ip, or a machine's own public address in the same address family.
func (x *probeIndex) findProbes(id string, kind fsm.ProbeKind, port uint16, ip netip.Addr) []reportedProbe {
	if m := x.members[id]; m != nil {
		return m.results[newProbeKey(kind, port, ip)]
	}
	return nil
}

// findFamilyProbes returns the summary of the probe results for the member id in the address family of ip. It returns the zero
// value for an unknown member.
func (x *probeIndex) findFamilyProbes(id string, ip netip.Addr) familyProbes {
	if m := x.members[id]; m != nil {
		return *m.family(ip)
	}
	return familyProbes{}
}

func (m *memberProbes) family(ip netip.Addr) *familyProbes {
	if ip.Is4() {
		return &m.ipv4
	}
	return &m.ipv6
}
