package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// StateText returns the member's state and, if it is drained, the end of the drain.
func (m Member) StateText(now time.Time) string {
	state := string(m.State)
	if m.Off {
		state = "off"
	}
	switch {
	case m.Drain == nil:
		return state
	case m.State == StateDrained:
		return state + " " + DrainEnd(now, m.Drain.Until)
	default:
		return state + ", drained " + DrainEnd(now, m.Drain.Until)
	}
}

// DescribeState returns the StateText of m, but does not call a member that has an address a BACKUP. Scripts and hooks
// get that state from a holder without a leader, which cannot be sure that it is still the MASTER.
func (s Status) DescribeState(m Member) string {
	isHere := func(ip Address) bool { return ip.Holder == m.ID && !s.KnowsOnlyLastHolder(ip) }
	if m.State == StateBackup && s.Raft.Leader == "" && slices.ContainsFunc(s.Addresses, isHere) {
		m.State = "holder, no leader"
	}
	return m.StateText(s.Time)
}

// PriorityText returns the effective priority, followed by the configured priority if the two differ.
func (m Member) PriorityText() string {
	if m.EffectivePriority == m.Priority {
		return fmt.Sprint(m.Priority)
	}
	return fmt.Sprintf("%d/%d", m.EffectivePriority, m.Priority)
}

// maxOutputLength is how many characters of a check's output ChecksText shows. The warnings have the whole output.
const maxOutputLength = 40

// ChecksText returns the state of each check. For a failed check it adds the cause, or else the beginning of the output.
func (m Member) ChecksText() string {
	var checks []string
	for _, c := range m.Checks {
		checks = append(checks, c.describeState())
	}
	if len(m.NoCarrier) > 0 {
		checks = append(checks, "NO carrier on "+JoinNames(m.NoCarrier, "and"))
	} else if m.PublicFault != "" {
		checks = append(checks, "clients do NOT reach it")
	}
	text := strings.Join(checks, ", ")
	switch {
	case text == "" || m.Off:
		return "-"
	case m.State == StateUnreachable:
		return "unknown; last: " + text
	default:
		return text
	}
}

// shortCauses has a few words for each cause for which a check of HAProxy fails.
var shortCauses = map[string]string{
	fsm.CauseGone:        "not running",
	fsm.CauseHung:        "hangs",
	fsm.CauseStopping:    "stopping",
	fsm.CauseDataPath:    "monitor URL fails",
	fsm.CauseNoBackends:  "all servers down",
	fsm.CauseNoChecked:   "all checked servers down",
	fsm.CauseMonitorFail: "monitor URL answers 503",
	fsm.CauseOnlyErrors:  "all requests fail",
	fsm.CauseSocket:      "stats socket fails",
	fsm.CauseMonitorURL:  "monitor-uri missing",
}

// describeState returns the name and the state of c in a few words, and its weight if that is not 0.
func (c Check) describeState() string {
	text := c.Name + " ok"
	switch short, isExplained := shortCauses[c.Cause]; {
	case !c.OK && c.Output == "" && c.Cause == "" && c.Weight == 0:
		text = c.Name + ": no result yet"
	case !c.OK && isExplained:
		text = c.Name + ": " + short
	case !c.OK:
		output := []rune(c.Output)
		if len(output) > maxOutputLength {
			output = append([]rune(strings.TrimSpace(string(output[:maxOutputLength-1]))), '…')
		}
		text = strings.TrimSuffix(c.Name+" fails: "+string(output), ": ")
	case c.MoreMissing > 0:
		text += " without " + fsm.ListNames(c.Missing, len(c.Missing)+c.MoreMissing)
	case len(c.Missing) > 0:
		text += " without " + strings.Join(c.Missing, " and ")
	}
	if c.Weight != 0 {
		text += fmt.Sprintf(" (priority %+d)", c.Weight)
	}
	return text
}

// VotersText returns how many voters are up, and how many can still fail. In a pair, it returns which
// member has the vote.
func (s Status) VotersText() string {
	if s.Pair {
		return s.Vote
	}
	up, voters := s.CountAnsweringVoters(), s.Raft.Voters
	text := fmt.Sprintf("%d of %d up; ", up, voters)
	switch {
	case s.Raft.Leader == "", up < s.Raft.Quorum: // The quorum may already be lost.
		text += fmt.Sprintf("a quorum needs %d", s.Raft.Quorum)
	case s.Raft.Tolerates > 0:
		text += "the quorum survives " + FormatCount(s.Raft.Tolerates, "failure")
	case up < voters:
		text += "one more failure loses the quorum"
	default:
		text += "one failure loses the quorum"
	}
	if up == voters && voters > 2 && voters%2 == 0 && s.Raft.Leader != "" {
		text += fmt.Sprintf(", as it would with %d voters", voters-1)
	}
	if s.PairObstacle != "" {
		text += "; pair: true has no effect, because " + s.PairObstacle
	}
	return text
}

// NextText returns which member would take over. It says why only if the priorities do not explain that.
func (s Status) NextText() string {
	switch {
	case s.Next != nil:
		return s.Next.ID + " " + s.Next.Brief
	case s.Raft.Leader == "":
		return "unknown without a leader"
	}
	return "none: no other member is eligible now"
}

// DescribeAwaitedAddress returns the fact that m waits for its new public address.
func (m Member) DescribeAwaitedAddress() string { return m.ID + " waits for its new public address" }

// Note returns what people should know although it is no finding, or "".
func (s Status) Note() string {
	var notes []string
	for _, m := range s.Members {
		isFinding := slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == AwaitsAddress && f.Member == m.ID })
		if m.AwaitsAddress && m.State != StateUnreachable && !isFinding {
			notes = append(notes, m.DescribeAwaitedAddress()+", which takes a few minutes")
		}
	}
	return strings.Join(notes, "; ")
}
