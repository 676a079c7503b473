package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/view"
)

// Complete computes the fields that follow from new Facts, such as the quorum, the next holder and the Problems.
func (s *Facts) Complete() {
	if s.Raft.Voters > 0 {
		s.Raft.Quorum = s.Raft.Voters/2 + 1
	}
	answering := 0
	switch {
	case s.Leads():
		answering = s.CountAnsweringVoters()
	case s.Raft.Leader != "":
		answering = s.Raft.Voters // Only the leader knows how many answer, so a follower assumes all.
	}
	s.Raft.Tolerates = max(answering-s.Raft.Quorum, 0)
	// The lists are never nil, so that the JSON has empty lists instead of null.
	s.Members = append([]view.Member{}, s.Members...)
	if s.Addresses == nil {
		s.Addresses = []view.Address{}
	}
	s.indexFindings()
	s.nameInterfaces()
	s.markBlockedMoves()
	s.Next = s.findSuccessor()
	if last := s.findLastCause(); last != nil {
		s.LastTransition = new(s.newTransition(*last))
	}
	for i, m := range s.Members {
		s.Members[i].ClientsFail, s.Members[i].PortFails = !s.servesClients(m), s.hasFailingPort(m)
		if !s.Holds(m) {
			s.Members[i].Bridge = nil // A member without an address has no clients to relay.
		}
	}
	s.Findings = slices.Concat(
		s.clusterFindings(), s.Findings, s.clusterSizeFindings(), s.memberFindings(), s.addressFindings(),
		s.backendFindings(), s.stallFindings(), s.reachabilityFindings(), s.bridgeFindings(),
	)
	s.Diagnose()
}

// Diagnose computes the Problems and the rest of the view.Diagnosis anew. Call it after changing the Members or the
// leader.
func (s *Facts) Diagnose() {
	s.indexFindings()
	s.Vote, s.MayBeElsewhere, s.MayServe = s.describeVote(), s.mayOtherHaveAddress(), s.nameHoldersThatMayServe()
	found := append([]view.Finding{}, s.duplicateFindings()...)
	switch {
	case len(s.Members) == 0:
		f := view.NewFinding(view.NoCluster, "this node is not in a cluster")
		found = append(found, f.WithAdvice(s.adviseOnNoCluster()))
	case s.Raft.Leader == "" && !s.Electing():
		found = append(found, s.leaderlessFindings()...)
	case s.Raft.Leader != "":
		found = append(found, s.addressProblems()...)
		found = append(found, s.missingClientsFindings(found)...)
	}
	found = append(found, s.departedAddressFindings()...)
	found = append(found, s.listUncoveredWarnings(found)...)
	if s.Next == nil && s.Raft.Leader != "" {
		found = append(found, s.noSpareFindings()...)
	}
	isHolder := map[string]bool{}
	for _, ip := range s.Addresses {
		isHolder[ip.Holder] = true
	}
	for i, f := range found {
		m, _ := s.Member(f.Member)
		found[i].IsUncertain = f.IsUncertain && (isHolder[m.ID] || f.Member == "") // A standby has no clients.
	}
	s.explainOutages(found)
	if s.hasNoNetwork() {
		found = s.addNoNetwork(found)
	}
	for i, f := range found {
		found[i] = adaptToDemo(s.Status, f)
	}
	setProblems(&s.Status, found)
}

// listUncoveredWarnings returns the Findings, except those of which a problem about the same holder already says all.
func (s *Facts) listUncoveredWarnings(problems []view.Finding) []view.Finding {
	hasRedCertificate, causeOfFault := map[string]bool{}, map[string]*view.Finding{} // by the name of the holder
	for _, problem := range problems {
		if problem.IsRedCertificate() {
			hasRedCertificate[problem.Member] = true
		}
		if problem.Code == view.HolderDown && s.Raft.Leader != "" && causeOfFault[problem.Member] == nil {
			holder, _ := s.Member(problem.Member)
			causeOfFault[problem.Member] = new(s.findCauseOfFault(holder))
		}
	}
	return slices.DeleteFunc(slices.Clone(s.Findings), func(w view.Finding) bool {
		if w.Code == view.Certificate && hasRedCertificate[w.Member] {
			return true
		}
		cause := causeOfFault[w.Member]
		return cause != nil && (w.Code == view.Unanswered || w.Code == view.Ineligible || w.IsSame(*cause))
	})
}

// findingKey identifies the findings about a member that have one code.
type findingKey struct {
	member string
	code   view.Code
}

// indexFindings prepares findFinding, which is called for each address while there may be a finding for each.
func (s *Facts) indexFindings() {
	s.firstFindings = map[findingKey]view.Finding{}
	for _, f := range s.Findings {
		if _, isKnown := s.findFinding(f.Member, f.Code); !isKnown {
			s.firstFindings[findingKey{f.Member, f.Code}] = f
		}
	}
}

// findFinding returns the first of the Findings about member that has this code.
func (s *Facts) findFinding(member string, code view.Code) (view.Finding, bool) {
	f, found := s.firstFindings[findingKey{member, code}]
	return f, found
}

// Warn adds f to the Findings and the Problems, and updates Health.
func (s *Facts) Warn(f view.Finding) {
	addWarning(&s.Diagnosis, f)
	s.indexFindings()
}

// addWarning is Warn for a status that may have come from the leader.
func addWarning(shown *view.Diagnosis, f view.Finding) {
	f = adaptToDemo(shown.Status, f)
	shown.Findings = append(shown.Findings, f)
	setProblems(&shown.Status, append(shown.Problems, f))
}

// setProblems stores found as the Problems of status, the worst first and without duplicates, and sets its Health to
// the worst.
func setProblems(status *view.Status, found []view.Finding) {
	seen := map[string]bool{}
	found = slices.DeleteFunc(found, func(f view.Finding) bool {
		key := f.Key()
		isDuplicate := seen[key]
		seen[key] = true
		return isDuplicate
	})
	hasGuess := slices.ContainsFunc(found, func(f view.Finding) bool { return f.Harm() == view.Guess })
	rank := func(f view.Finding) view.Harm {
		// The operator knows of the drain, but not that its move may have failed.
		if hasGuess && f.Code == view.NoSpare {
			return view.PastFaults
		}
		return f.Harm()
	}
	slices.SortStableFunc(found, func(a, b view.Finding) int {
		// The order of view.Health is alphabetical, which puts "degraded" before "warning".
		return cmp.Or(cmp.Compare(a.Health, b.Health), cmp.Compare(rank(a), rank(b)))
	})
	status.Problems = found
	status.Health = view.HealthOK
	if len(found) > 0 {
		status.Health = found[0].Health
	}
	dropRemovalsInOutage(status)
}

// isDemo reports whether status is that of `buoy demo`. The name alone is not enough, because a real cluster may have
// it too.
func isDemo(status view.Status) bool {
	own, _ := status.Own()
	return status.Cluster == view.DemoCluster && strings.HasPrefix(own.Address, "127.")
}

// adaptToDemo returns f, in the demo without the remedy for a killed HAProxy or daemon. The demo's processes are not
// services, so that remedy would act on the host's own HAProxy or buoy.
func adaptToDemo(status view.Status, f view.Finding) view.Finding {
	if isDemo(status) && (f.Topic == view.TopicBalancer || f.Topic == view.TopicContact) {
		return f.WithRepair("").Advise("the demo restarts killed processes by itself")
	}
	return f
}
