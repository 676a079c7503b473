package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file makes one finding of those that many addresses have.

// Fate returns what f says about its address. The commands are part of the Kind, so that one loop can run them for
// all addresses of a group.
func (f Finding) Fate() Fate {
	kind := fmt.Sprintln(f.Health, f.Code, f.Member, f.IsUncertain, len(f.Commands), f.Cause, f.Commands)
	return Fate{Address: f.concernedAddress(), Kind: kind, Text: f.Text}
}

// listProblemsByFate returns the ShownProblems, with one finding for all addresses that share a fate.
func (s Status) listProblemsByFate() (problems []Finding) {
	for _, group := range GroupByFate(s.ListIPs(), s.ShownProblems(), Finding.Fate) {
		if !s.RepeatsWriteFault(group.Items[0]) {
			problems = append(problems, s.MergeFindings(group))
		}
	}
	return problems
}

// RepeatsWriteFault reports whether f, at a site with groups, is about the error for which a member cannot write. That
// member quotes the error for one address, so ShownProblems hides f only for that address.
func (s Status) RepeatsWriteFault(f Finding) bool {
	if f.Code != Unconfirmed || len(s.Addresses) <= MaxNamedAddresses {
		return false
	}
	mask := newMask(s.ListIPs())
	isSameKey := func(a, b string) bool { return mask.apply(a) == mask.apply(b) }
	return slices.ContainsFunc(s.Problems, func(other Finding) bool {
		return other.Code == CannotWrite && slices.EqualFunc(f.listKeys(), other.listKeys(), isSameKey)
	})
}

// MergeFindings returns the first finding of group, as a finding about all its addresses.
func (s Status) MergeFindings(group Group[Finding]) Finding {
	f := group.Items[0]
	if len(group.IPs) == 1 {
		return f
	}
	if statement := group.Mention(f.Statement); statement != f.Statement {
		f.Statement = statement
		// Other members share the finding only if they have it for the same addresses.
		f = f.Because(f.Cause, group.IPs)
		f.ListStatement = slices.Clone(f.ListStatement)
		for i, part := range f.ListStatement {
			f.ListStatement[i] = group.Mention(part)
		}
	}
	if f.Member == "" {
		f.ListStatement = nil // Its subjects would be addresses.
	}
	f.Commands, f.ListRemedy = slices.Clone(f.Commands), slices.Clone(f.ListRemedy)
	for i, command := range f.Commands {
		if command == group.Items[1].Commands[i] {
			continue // It is the same for all, even if it names one address.
		}
		single, loop := remedy.Command(command), group.RepeatCommand(command)
		f.Commands[i], f.Remedy = string(loop), strings.ReplaceAll(f.Remedy, single.String(), loop.String())
		for j, part := range f.ListRemedy {
			f.ListRemedy[j] = strings.ReplaceAll(part, single.String(), loop.String())
		}
	}
	if len(f.Commands) > 0 {
		f.Command = f.Commands[0]
	}
	return f.composeText()
}
