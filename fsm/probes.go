package fsm

import "slices"

// probeTally sums up what all members say about one probe of one balancer. Any member's answer counts. A bad result counts
// only if its member is believed.
type probeTally struct {
	reported bool // some member has a result
	answers  bool // some member gets answers, perhaps with losses
	good     bool // some member gets answers without many losses
	steady   bool
	silent   bool // a believed member gets no answer
	bad      bool // a believed member gets no answer, or loses many
}

// lost reports whether the probe fails for all members that can tell.
func (t probeTally) lost() bool { return t.silent && !t.answers }

// tally sums up the probes of this kind and port towards the balancer target.
func (j reachJudge) tally(target Candidate, kind ProbeKind, port uint16) (t probeTally) {
	for _, prober := range j.Members {
		for _, p := range prober.outside().Probes {
			if p.Member != target.Member.ID || p.Kind != kind || p.Port != port || !j.concerns(p) {
				continue
			}
			t.reported = true
			t.answers = t.answers || p.Result != ProbeSilent
			t.steady = t.steady || p.Result == ProbeSteady
			if p.Result == ProbeSteady || p.Result == ProbeAnswered {
				t.good = true
			} else if j.believes(prober, target, kind) { //lab:believed
				t.bad = true
				t.silent = t.silent || p.Result == ProbeSilent
			}
		}
	}
	return t
}

// concerns reports whether p says something about the address that is judged. A machine's own address stands for all
// floating IPs of its family.
func (j reachJudge) concerns(p Probe) bool {
	if p.Kind == ProbePublicAddress || p.Kind == ProbeAPIFromPublicAddress {
		return p.IP.Is4() == j.address.IP.Is4()
	}
	return p.IP == j.address.IP
}

// believes reports whether a bad result of prober is the fault of target, and not of the prober or of the cloud's API.
func (j reachJudge) believes(prober, target Candidate, kind ProbeKind) bool {
	if kind != ProbeAPIFromFloatingIP {
		return j.isConnected(prober) || !j.isConnected(target)
	}
	// A holder that reaches the API from neither of its addresses, but answers the members, may only be forbidden to connect.
	return j.reachesAPI(target) || slices.ContainsFunc(j.Members, j.reachesAPI) && !j.answersMembers(target)
}

// isConnected reports whether the public side of c is known to work: it gets an answer, or gives one.
func (j reachJudge) isConnected(c Candidate) bool {
	if j.ownKernelFault(c) != "" {
		return false
	}
	return j.reachesAPI(c) || j.answersMembers(c) || slices.ContainsFunc(c.outside().Probes, j.isAnswerOfMember)
}

// answersMembers reports whether another member gets an answer from c.
func (j reachJudge) answersMembers(c Candidate) bool {
	return slices.ContainsFunc(j.Members, func(prober Candidate) bool {
		return slices.ContainsFunc(prober.outside().Probes, func(p Probe) bool { return p.Member == c.Member.ID && j.isAnswerOfMember(p) })
	})
}

func (j reachJudge) isAnswerOfMember(p Probe) bool {
	return p.Port != 0 && p.Result != ProbeSilent && p.IP.Is4() == j.address.IP.Is4()
}

// reachesAPI reports whether c reaches the cloud's API from its own address. A member reports an answer of that probe only
// after several in a row.
func (j reachJudge) reachesAPI(c Candidate) bool { return j.ownAPIResult(c) == ProbeAnswered }

// ownAPIResult returns the result of the connections of c from its own address to the API; "" if it has none.
func (j reachJudge) ownAPIResult(c Candidate) ProbeResult {
	for _, p := range c.outside().Probes {
		if p.Kind == ProbeAPIFromPublicAddress && j.concerns(p) {
			return p.Result
		}
	}
	return ""
}

// floatingIPAnswers reports whether a member gets an answer from the floating IP, at any of the holder's ports.
func (j reachJudge) floatingIPAnswers(holder Candidate) bool {
	return slices.ContainsFunc(holder.outside().Ports, func(port uint16) bool { return j.tally(holder, ProbeFloatingIP, port).answers })
}

// proofOf returns the Proof of a probe of the address that is judged, and whether the log has it.
func (j reachJudge) proofOf(kind ProbeKind, port uint16) (p Proof, found bool) {
	p = Proof{IP: j.address.IP, Kind: kind, Port: port}
	if i := slices.IndexFunc(j.Proofs, p.sameProbe); i >= 0 {
		return j.Proofs[i], true
	}
	return p, false
}
