package diagnosis

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the advice to move addresses without buoy, in the cloud's console.

// nameAddresses returns the addresses as part of a sentence. Of many, it names the first and counts the others.
func nameAddresses(addresses []string, conjunction string) string {
	if len(addresses) <= view.MaxNamedAddresses {
		return view.JoinNames(addresses, conjunction)
	}
	return view.NameAddresses(addresses, conjunction)
}

// room counts the addresses of each machine, if the cloud limits their number.
type room struct {
	limit int // 0 means any number
	used  map[roomKey]int
}

type roomKey struct {
	member string
	isIPv4 bool
}

// countRoom returns the room that the holders' addresses leave.
func (s *Facts) countRoom() room {
	r := room{limit: s.MaxPerInstance, used: map[roomKey]int{}}
	for _, ip := range s.Addresses {
		r.used[roomKey{ip.Holder, ip.IP.Is4()}]++
	}
	return r
}

// fits reports whether m has room for ip.
func (r room) fits(m view.Member, ip view.Address) bool {
	return r.limit == 0 || r.used[roomKey{m.ID, ip.IP.Is4()}] < r.limit
}

// adviseOnPointing returns how to give each of the addresses to the first of the targets that has room for it, and
// takes that room. It is empty on an own network, and if no address fits.
func (s *Facts) adviseOnPointing(addresses []view.Address, targets []view.Member, free room) remedy.Advice {
	if s.OnOwnNetwork() {
		return remedy.Advice{}
	}
	planned := make([][]view.Address, len(targets))
	for _, ip := range addresses {
		if i := slices.IndexFunc(targets, func(m view.Member) bool { return free.fits(m, ip) }); i >= 0 {
			planned[i] = append(planned[i], ip)
			free.used[roomKey{targets[i].ID, ip.IP.Is4()}]++
		}
	}
	var moves []string
	var assignments []remedy.Advice
	for i, target := range targets {
		if len(planned[i]) > 0 {
			moves = append(moves, s.nameAddressesToMove(planned[i])+" at "+target.ID)
			assignments = append(assignments, s.listAssignCommands(planned[i], target)...)
		}
	}
	if len(moves) == 0 {
		return remedy.Advice{}
	}
	how := "in the cloud's console"
	if s.usesOwnProgram() {
		how = "by hand, in your provider's console or with its tools"
	}
	advice := remedy.Advise("point %s %s", strings.Join(moves, " and "), how)
	if len(assignments) > 0 && len(moves) == 1 {
		return advice.Append(", or run on %s: %s", s.Self, s.joinSteps(", ", assignments...))
	}
	return advice
}

// usesOwnProgram reports whether an operator's program moves the addresses.
func (s *Facts) usesOwnProgram() bool {
	return slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Provider == "command" })
}

// nameAddressesToMove returns the addresses as part of a sentence. If it names neither each of them nor all that the
// cluster has, it says where they are.
func (s *Facts) nameAddressesToMove(addresses []view.Address) string {
	var names, holders []string
	for _, ip := range addresses {
		names = append(names, ip.IP.String())
		if holder := ip.HolderText(); !slices.Contains(holders, holder) {
			holders = append(holders, holder)
		}
	}
	text := nameAddresses(names, "and")
	if len(names) > view.MaxNamedAddresses && len(names) < len(s.Addresses) {
		text += " of " + view.JoinNames(holders, "and")
	}
	return text
}

// listAssignCommands returns the commands that point the addresses at target, if that is this node, and they are few.
// The commands need the node's access to the cloud.
func (s *Facts) listAssignCommands(addresses []view.Address, target view.Member) (commands []remedy.Advice) {
	canWrite := s.OfMember(s.Self).Report.ClaimFault == ""
	if target.ID != s.Self || s.AssignCommand == "" || !canWrite || len(addresses) > view.MaxNamedAddresses {
		return nil
	}
	for _, ip := range addresses {
		command := remedy.Commandf("%s %s %s", s.AssignCommand, ip.IP, target.Instance)
		commands = append(commands, remedy.Advise("%s", command))
	}
	return commands
}
