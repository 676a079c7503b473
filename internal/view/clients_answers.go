package view

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has all answers to the question whether clients are served. Each reads JudgeClients. The first line of the
// status words its Outcome as it is. The others differ from that line, and each says here how, and why:
//
//	the alert about an outage     ListOutageProblems
//	the alert without a leader    JudgeAddressLoss
//	buoy_clients_served           AreClientsServed
//	--check and the colours       Health
//	the exit status of status     IsSettled
//	buoy_problems                 CountUnsettled
//	buoy_address_held             IsHeld

// ListOutageProblems returns the problems behind a bad Outcome, the worst first. The alert about an outage follows
// them. It wakes people, so it does not rely on a node that knows less than another.
//
// A leader that cannot be asked counts even while its heartbeats arrive. The Outcome cannot tell that from one slow
// answer, but the alert waits until a problem has lasted.
func (s Diagnosis) ListOutageProblems() []OutageProblem {
	switch {
	case len(s.Members) == 0: // A node without a cluster has no clients.
		return nil
	case s.Others != nil: // Members that have a leader know more than this node.
		return Diagnosis{Status: *s.Others}.ListOutageProblems()
	}
	clients := s.JudgeClients()
	var problems []OutageProblem
	for _, cause := range clients.listBadCauses() {
		if cause.Code != OwnView { // A mail needs other words for that doubt.
			problems = append(problems, s.newOutageProblem(*cause.Finding, cause.ip, cause.Outcome.isOutage()))
		}
	}
	addDoubt := func(code Code, fact string) {
		const advice = "try the site. If it is down, see what another member knows: %s"
		f := NewFinding(code, fact).Advise(advice, remedy.Command("sudo buoy status"))
		problems = append(problems, s.newOutageProblem(f, nil, false))
	}
	switch {
	case s.isOwnView():
		addDoubt(NoLeader, s.Self+" cannot ask its leader "+s.Raft.Leader)
	case !clients.Outcome.IsGood() && len(problems) == 0:
		addDoubt(Other, s.Self+" knows of no member that serves them")
	}
	return dropRedundantDoubts(problems)
}

// JudgeAddressLoss returns what a node on an own network, which has lost its leader, can tell people about the
// addresses. wasHolder says that it had them until then. The Outcome is only a doubt, because the JSON does not show
// why the other members are silent. This node may know more: that their daemons have stopped, or that it has itself
// given the addresses up.
func (s Diagnosis) JudgeAddressLoss(wasHolder bool) AddressLoss {
	var givenUp, dropped []netip.Addr
	for _, a := range s.JudgeClients().Addresses {
		if wasHolder && (!a.Kept || a.Holder != s.Self) {
			givenUp = append(givenUp, a.IP)
		}
		if a.Condition == HolderDropped {
			dropped = append(dropped, a.IP)
		}
	}
	listsNone := len(s.Addresses) == 0 && s.Raft.Leader == "" && s.OnOwnNetwork() // A witness may list no address.
	mayLack := (len(dropped) > 0 || listsNone) && s.Others == nil
	switch {
	case mayLack && !s.MayBeElsewhere:
		return AddressLoss{LossCertain, dropped}
	case len(givenUp) > 0:
		return AddressLoss{LossGivenUp, givenUp}
	case mayLack:
		return AddressLoss{LossPossible, dropped}
	}
	return AddressLoss{}
}

// AreClientsServed returns the value of buoy_clients_served, whose last value is wereServed. A rule in Prometheus may
// stand in for buoy's own alerts, so a good Outcome counts only if they have no doubt either. During an election the
// node knows less than before, so that ends no outage.
func (s Diagnosis) AreClientsServed(wereServed bool) bool {
	isServed := s.JudgeClients().Outcome.IsGood() && len(s.ListOutageProblems()) == 0
	return isServed && (wereServed || !s.Electing())
}

// Health returns the state of `buoy status --check`, and the colour of the page. A monitoring system should learn of
// the next fault too, so each finding is at least a warning. The colour of a cause decides, not its Outcome: a red
// finding needs an operator even if clients may be served.
//
// An election leaves no time for findings. It is OK only if the Outcome is good, and a quorum answers.
func (c Clients) Health() Health {
	switch {
	case hasRedCause(c.Causes):
		return HealthDegraded
	case len(c.status.Problems) > 0, !c.Outcome.IsGood(), c.status.lacksQuorum():
		return HealthWarning
	}
	return HealthOK
}

// PageHealth returns the colour that the address gets on the page because of its clients.
func (a AddressClients) PageHealth() Health {
	switch {
	case hasRedCause(a.Causes):
		return HealthDegraded
	case !a.Outcome.IsGood():
		return HealthWarning
	}
	return HealthOK
}

func hasRedCause(causes []ClientCause) bool {
	return slices.ContainsFunc(causes, func(cause ClientCause) bool { return cause.Health == HealthDegraded })
}

// IsSettled reports whether `buoy status` exits with 0. Scripts wait for that before they touch the next machine, so it
// means that nothing is left for buoy to do, and not that clients are served. A move counts against it, even if the
// clients notice nothing. Their errors count only if a move could end them.
func (s Status) IsSettled() bool {
	return s.countUnsettled(func(ip Address) bool { return ip.ServedBy != "" || ip.Wait != nil }) == 0
}

// CountUnsettled returns the value of buoy_problems: how many reasons there are against IsSettled. No script waits for
// a metric, so it adds the errors of clients that no move could end.
func (s Status) CountUnsettled() int { return s.countUnsettled(func(Address) bool { return true }) }

// countUnsettled counts the faults of the addresses. The errors of an address's clients count if errorsCount says so.
func (s Status) countUnsettled(errorsCount func(Address) bool) int {
	if len(s.Members) == 0 || s.Raft.Leader == "" {
		return 1
	}
	n := 0
	if leader, _ := s.Member(s.Raft.Leader); leader.State == StateWitness {
		n++
	}
	for _, a := range s.JudgeClients().Addresses {
		if !a.isSettled() || s.IsDuplicate(*a.Address) {
			n++
		}
		getErrors := slices.ContainsFunc(a.Causes, func(cause ClientCause) bool {
			return cause.ConcernsClientErrors() && cause.Address == a.IP
		})
		if a.Condition == HolderUnfit || a.Condition == HolderCutOff || (getErrors && errorsCount(*a.Address)) {
			n++
		}
	}
	return n
}

// IsHeld returns the value of buoy_address_held for a, which is one of the addresses of a leader's JudgeClients. A
// critical rule reads it, so it follows only the Condition of the holder. It therefore stays 1 in some states with a
// bad Outcome: in a doubt, and while a working HAProxy answers some requests with errors.
func (s Diagnosis) IsHeld(a AddressClients) bool {
	isThere := a.State == AddressClaimed || a.State == AddressUnverified || a.State == AddressPaused
	mayServeSilently := slices.Contains(s.MayServe, a.Holder) || a.IsOnStoppedHolder()
	return isThere && (a.Condition == HolderFit || (a.Condition == HolderUnfit && mayServeSilently))
}
