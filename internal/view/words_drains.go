package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// DrainEnd returns the end of a drain in words; until is nil if there is no planned end.
func DrainEnd(now time.Time, until *time.Time) string {
	if until == nil {
		return "until undrain"
	}
	return "until " + FormatTimeOfDay(now, *until)
}

// CommandUndrain ends the drain of the member on which it runs.
const CommandUndrain remedy.Command = "sudo buoy undrain"

// ExplainDrains returns for each drained member how to end its drain, unless a finding says so already. A drain is not
// a finding itself, because planned maintenance must not wake anybody.
func (s Status) ExplainDrains() (lines []Line) {
	advisesUndrain := func(f Finding) bool { return slices.Contains(f.Commands, string(CommandUndrain)) }
	hasFinding := slices.ContainsFunc(s.ShownProblems(), advisesUndrain)
	for _, m := range s.Members {
		isInFinding := hasFinding && m.State == StateDrained && !s.Holds(m)
		if m.Drain == nil || isInFinding {
			continue
		}
		end := ""
		if m.Drain.Until != nil {
			end = " " + DrainEnd(s.Time, m.Drain.Until)
		}
		command := CommandUndrain + remedy.Command(" "+m.ID)
		advice := remedy.Advise("%s is drained%s. To end the drain: %s", m.ID, end, command)
		lines = append(lines, s.splitIntoLines(advice)...)
	}
	return lines
}

// DescribeFailingStandbys returns the fact that the standbys would fail the clients of ip if member were out of service, with their
// faults.
func (ip Address) DescribeFailingStandbys(member string) string {
	if from := ip.Succession.From; from != member {
		const format = "%s is giving up %s, and no standby but %s can serve its clients, because %s"
		return fmt.Sprintf(format, from, ip.IP, member, ip.Succession.Reason)
	}
	return fmt.Sprintf("no standby can serve the clients of %s, because %s", ip.IP, ip.Succession.Reason)
}

// DescribeLosses returns a line for each group of addresses whose clients may lose something when member goes out of
// service, with the way back.
// That includes the address of another drained holder, which may have counted on member. rejoin is the command that puts member into
// service again. During a pause, the lines say what would happen after it.
func (s Status) DescribeLosses(member, rejoin string) (lines []string) {
	losing := slices.DeleteFunc(slices.Clone(s.Addresses), func(ip Address) bool {
		next := cmp.Or(ip.Succession, &Succession{})
		holder, _ := s.Member(next.From)
		isConcerned := next.To != "" && next.To != member && (holder.ID == member || holder.Drain != nil)
		return !isConcerned || (s.Paused == nil && next.Loss == "")
	})
	fateOf := func(ip Address) Fate {
		return Fate{Address: ip.IP, Kind: ip.Succession.From + " " + ip.Succession.To, Text: ip.Succession.Loss}
	}
	for _, group := range GroupByFate(s.ListIPs(), losing, fateOf) {
		lines = append(lines, s.describeLoss(group, member, rejoin))
	}
	return lines
}

// describeLoss returns one line of DescribeLosses.
func (s Status) describeLoss(group Group[Address], member, rejoin string) string {
	ip := group.Items[0]
	next, addresses := ip.Succession, group.Mention(ip.IP.String())
	undo := "sudo buoy undrain " + next.From
	if next.From == member {
		undo = rejoin
	}
	switch resume := fmt.Sprintf(`"buoy resume" would move %s to %s`, addresses, next.To); {
	case s.Paused != nil && next.Loss == "":
		return resume
	case s.Paused != nil:
		const format = "%s, although %s. To keep the address on %s, first run: %s"
		return fmt.Sprintf(format, resume, next.Loss, next.From, undo)
	}
	transfer := group.RepeatCommand(string(s.FormatTransferCommand(ip, next.From)))
	if !s.Spread && len(group.IPs) == len(s.Addresses) {
		transfer = Status{}.FormatTransferCommand(ip, next.From) // Without --ip, it moves all addresses.
	}
	const format = "%s, so clients of %s may get errors. If they do, get the address back: %s && %s"
	return fmt.Sprintf(format, next.Loss, addresses, undo, string(transfer))
}

// AdviseOnFailingStandbys returns the advice that follows DescribeFailingStandbys when a member may not leave.
func (ip Address) AdviseOnFailingStandbys() string {
	if ip.Succession.To == "" {
		return "; repair that first" // A member cannot leave while it has an address, and even a forced drain would not move it.
	}
	return `; repair that, or move the address anyway with "buoy drain --force" before you leave`
}

// DescribeStuckAddress returns the fact that member has an address which no member can move, or false if it has none.
func (s Status) DescribeStuckAddress(member string) (fact string, isStuck bool) {
	for _, ip := range s.Addresses {
		if ip.CannotMove && ip.Holder == member {
			const format = "%s has %s according to its metadata, and no member can write to the cloud to move it"
			return fmt.Sprintf(format, member, ip.IP), true
		}
	}
	return "", false
}
