package diagnosis

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the remedy of view.NoLeader. Besides the return of a member, there are two ways out of a lost majority:
// moving or adding the addresses by hand, and `buoy recover`.

// adviseOnNoLeader returns what to do if there is no quorum without the missing voters.
func (s *Facts) adviseOnNoLeader(missing []string) remedy.Advice {
	if s.seemsIsolated() {
		return adviceRepairNetwork
	}
	return s.adviseOnNoQuorum(missing, remedy.Advice{})
}

// adviseOnNoQuorum is adviseOnNoLeader for a node that is not isolated. then is what remains to be done once there is a
// leader.
func (s *Facts) adviseOnNoQuorum(missing []string, then remedy.Advice) remedy.Advice {
	advice := s.joinSteps(". Then ", s.adviseOnReturn(missing), then)
	isAlone := s.CountAnsweringVoters() == 1
	if s.Pair { // This node may have no vote.
		isAlone = s.PartnerOf(s.Self).State == view.StateUnreachable
	}
	if own, _ := s.Own(); own.Address != s.Node.Address && isAlone {
		return advice.Append(". If the others have new addresses like this machine, " +
			"write them into peers in buoy.yaml here, and restart buoy")
	}
	// The step by hand comes first, unless it may give an address to two machines, or starting a daemon is enough.
	byHand := s.adviseOnManualMove()
	isRisky := s.OnOwnNetwork() && (s.mayOtherHaveAddress() || !s.MayLackAddress())
	if byHand.Text == "" || isRisky || (then.Text == "" && s.canStoppedDaemonsMakeQuorum(missing)) {
		advice = s.joinSteps(". ", advice, byHand)
	} else {
		advice = byHand.Append(". Or %s", advice)
	}
	return advice.Append("%s", s.adviseOnRecovery())
}

// canStoppedDaemonsMakeQuorum reports whether enough of the missing voters have a machine that runs.
func (s *Facts) canStoppedDaemonsMakeQuorum(missing []string) bool {
	isSilent := func(name string) bool { return s.OfMember(name).Silence != "" }
	return len(slices.DeleteFunc(slices.Clone(missing), isSilent)) >= s.Raft.Quorum-s.CountAnsweringVoters()
}

// adviseOnReturn returns how to get a quorum with the missing voters.
func (s *Facts) adviseOnReturn(missing []string) remedy.Advice {
	const format = "bring back %s. If the machine is up, and no firewall blocks it, start buoy there: %s"
	return remedy.Advise(format, s.nameNeededVoters(missing), commandStartBuoy)
}

// nameNeededVoters returns the missing voters as part of a sentence, which tells whether one of them is enough.
func (s *Facts) nameNeededVoters(missing []string) string {
	if needed := s.Raft.Quorum - s.CountAnsweringVoters(); needed == 1 {
		return view.JoinNames(missing, "or")
	}
	return view.JoinNames(missing, "and")
}

// adviseOnManualMove returns how to move the addresses whose holders do not serve. It is empty if no member could serve
// them.
func (s *Facts) adviseOnManualMove() remedy.Advice {
	if s.OnOwnNetwork() {
		return s.adviseOnManualAddress()
	}
	stranded := slices.DeleteFunc(slices.Clone(s.Addresses), func(ip view.Address) bool {
		// A holder that refuses this node is running, and its cluster would undo the move.
		holder, isMember := s.Member(ip.Holder)
		return isMember && (ip.IsReached || !holder.ClientsFail || s.OfMember(holder.ID).Refuses)
	})
	targets := slices.DeleteFunc(s.rankStandbys(view.Address{}), func(m view.Member) bool {
		return m.ClientsFail || m.State == view.StateFault || m.State == view.StateUnreachable
	})
	advice := s.adviseOnPointing(stranded, targets, s.countRoom())
	switch {
	case advice.Text == "":
		return advice
	case s.mayOthersHaveLeader(): // They may serve the clients, and would undo the move.
		return remedy.Advise("try the site. If it is down, %s", advice)
	}
	return remedy.Advise("to serve the clients now, %s", advice)
}

// describeMovesByHand returns a sentence for each member to which an operator has moved addresses in the cloud.
func (s *Facts) describeMovesByHand() (sentences []string) {
	for _, m := range s.Members {
		var moved []string
		for _, h := range s.LostHolders {
			if h.WasGiven && h.Member == m.ID && !slices.Contains(m.Manual, h.IP) {
				moved = append(moved, h.IP.String())
			}
		}
		if len(moved) == 1 {
			sentences = append(sentences, moved[0]+" has been moved to "+m.ID)
		} else if len(moved) > 1 {
			sentences = append(sentences, nameAddresses(moved, "and")+" have been moved to "+m.ID)
		}
	}
	return sentences
}

// adviseOnManualAddress returns how to add the addresses that no machine is known to have, or what may remain to be
// done afterwards. It offers the step only if this node serves, and buoy could take all of them over later.
func (s *Facts) adviseOnManualAddress() remedy.Advice {
	var missing []netip.Addr
	for _, ip := range s.Addresses {
		if !ip.Kept {
			missing = append(missing, ip.IP)
		}
	}
	if len(missing) == 0 && slices.ContainsFunc(s.Addresses, s.IsManual) {
		return remedy.Advise("if clients do not follow the address, clear its ARP or neighbour entry on the router")
	}
	own, _ := s.Own()
	isUnaddable := func(ip netip.Addr) bool { return s.AddableIPs[ip] == "" }
	if len(missing) == 0 || own.CannotServe() || slices.ContainsFunc(missing, isUnaddable) {
		return remedy.Advice{}
	}
	which := "the addresses, and then add them"
	if len(missing) == 1 {
		which = missing[0].String() + ", and then add it"
	}
	const format = "to serve the clients now, make sure that no other machine answers for %s on %s: %s"
	return remedy.Advise(format, which, s.Self, formatAddCommand(missing, s.AddableIPs))
}

// formatAddCommand returns the shell command that adds ips to their interfaces. An IPv6 address is deprecated, like
// that of a claim, so that the machine's own connections do not start from it.
func formatAddCommand(ips []netip.Addr, interfaces map[netip.Addr]string) remedy.Command {
	prefixes := map[string][]string{} // by the options that follow the address
	for _, ip := range ips {
		options := "dev " + interfaces[ip]
		if ip.Is6() {
			options += " preferred_lft 0"
		}
		prefixes[options] = append(prefixes[options], netip.PrefixFrom(ip, ip.BitLen()).String())
	}
	var commands []string
	for _, options := range slices.Sorted(maps.Keys(prefixes)) {
		if list := prefixes[options]; len(list) == 1 {
			commands = append(commands, fmt.Sprintf("sudo ip address add %s %s", list[0], options))
		} else {
			const loop = "for ip in %s; do sudo ip address add $ip %s; done"
			commands = append(commands, fmt.Sprintf(loop, strings.Join(list, " "), options))
		}
	}
	return remedy.Command(strings.Join(commands, "; "))
}

// adviseOnRecovery returns how to recover if the missing members are lost for good. It is empty if a missing member is
// known to run, because `buoy recover` would refuse. It is also empty on a witness, which could serve nobody
// afterwards.
func (s *Facts) adviseOnRecovery() remedy.Advice {
	runs := func(m view.Member) bool {
		facts := s.OfMember(m.ID)
		return facts.Refuses || (facts.mayServe() && facts.Comparison.HolderServes)
	}
	own, _ := s.Own()
	if s.Recovery.Text == "" || own.State == view.StateWitness || slices.ContainsFunc(s.Members, runs) {
		return remedy.Advice{}
	}
	wasMovedByHand := slices.ContainsFunc(s.LostHolders, func(h view.LostHolder) bool { return h.WasGiven })
	if wasMovedByHand || slices.ContainsFunc(s.Addresses, s.IsManual) { // There is time to read about the risk.
		return remedy.Advise(". If the rest of the cluster is gone for good, " +
			"read /usr/share/doc/buoy/docs/membership.md#after-the-majority-was-lost")
	}
	var survivors []string
	for _, m := range s.Members {
		if m.ID != s.Self && m.State != view.StateUnreachable {
			survivors = append(survivors, m.ID)
		}
	}
	first := ""
	if len(survivors) > 0 {
		first = "stop buoy on " + view.JoinNames(survivors, "and") + ", then "
	}
	const format = ".\nOnly if the rest of the cluster is gone for good, not just isolated, %srecover it on %s%s:\n%s"
	return remedy.Advise(format, first, s.Self, s.describePriceOfRecovery(), s.Recovery)
}

// describePriceOfRecovery returns the sentence, after a full stop, on what the stop before `buoy recover` does to a
// kept address. It is "" if the stop does no harm.
func (s *Facts) describePriceOfRecovery() string {
	switch _, isKept := s.findKeepingMember(); {
	case !isKept:
		return ""
	case s.Paused != nil:
		return ". Unless keepalived has the address, the site is down from the stop until you end the pause"
	}
	return ". The site is down from the stop until buoy runs again"
}
