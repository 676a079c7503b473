package view

import (
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// commandUndrain ends the drain of the member on which it runs.
const commandUndrain remedy.Command = "sudo buoy undrain"

// ExplainDrains returns for each drained member how to end its drain, unless a finding says so already. A drain is not
// a finding itself, because planned maintenance must not wake anybody.
func (s Status) ExplainDrains() (lines []Line) {
	advisesUndrain := func(f Finding) bool { return slices.Contains(f.Commands, string(commandUndrain)) }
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
		command := commandUndrain + remedy.Command(" "+m.ID)
		advice := remedy.Advise("%s is drained%s. To end the drain: %s", m.ID, end, command)
		lines = append(lines, s.splitIntoLines(advice)...)
	}
	return lines
}
