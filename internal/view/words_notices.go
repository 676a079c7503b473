package view

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Notice is a finding as people read it: the fact, and then the steps of the remedy. It may stand for several members.
type Notice struct {
	Finding // about the first of those members, but with the Statement about them all
	Lines   []Line
}

// Line is one or more whole sentences, or a command.
type Line struct {
	Text      string
	IsCommand bool
}

// String returns the text, which is indented if it is a command.
func (l Line) String() string {
	if l.IsCommand {
		return "    " + l.Text
	}
	return l.Text
}

// String returns the lines, without a final newline.
func (n Notice) String() string {
	var lines []string
	for _, line := range n.Lines {
		lines = append(lines, line.String())
	}
	return strings.Join(lines, "\n")
}

// Notices returns the ShownProblems for people. Findings that differ only in their address or their member are one
// Notice.
func (s Status) Notices() (notices []Notice) {
	var groups [][]Finding
	for _, f := range s.listProblemsByFate() { // Their number does not grow with the addresses.
		if i := slices.IndexFunc(groups, func(group []Finding) bool { return s.canMerge(group[0], f) }); i >= 0 {
			groups[i] = append(groups[i], f)
		} else {
			groups = append(groups, []Finding{f})
		}
	}
	for _, group := range groups {
		notices = append(notices, s.newNotice(group))
	}
	return notices
}

// NewNotice returns the Notice for f alone.
func (s Status) NewNotice(f Finding) Notice { return s.newNotice([]Finding{f}) }

// canMerge reports whether one Notice can stand for a and b without leaving anything out. Their commands may differ.
func (s Status) canMerge(a, b Finding) bool {
	switch {
	case a.Health != b.Health || a.Code != b.Code:
		return false
	case len(a.ListStatement) == 0 || len(b.ListStatement) == 0:
		return a.Text == b.Text // The same fault may affect several addresses.
	}
	isSameStep := func(x, y Line) bool { return x == y || (x.IsCommand && y.IsCommand) }
	return a.HasSameCause(b.Parts) && slices.Equal(a.Outlook, b.Outlook) &&
		slices.EqualFunc(s.listSteps(a, a.subject()), s.listSteps(b, a.subject()), isSameStep)
}

// newNotice returns the Notice for findings that can merge. It has each of their different commands.
func (s Status) newNotice(group []Finding) Notice {
	var subjects []string
	for _, f := range group {
		if !slices.Contains(subjects, f.subject()) {
			subjects = append(subjects, f.subject())
		}
	}
	n, list := Notice{Finding: group[0]}, JoinNames(subjects, "and")
	if len(subjects) > 1 && len(n.ListStatement) > 0 {
		n.Statement = strings.Join(n.ListStatement, list)
	}
	n.Lines = []Line{s.newSentence(n.Fact())}
	steps := s.listSteps(n.Finding, list)
	for i, step := range steps {
		n.Lines = append(n.Lines, step)
		for _, f := range group[1:] {
			if other := s.listSteps(f, list); len(other) == len(steps) && !slices.Contains(n.Lines, other[i]) {
				n.Lines = append(n.Lines, other[i])
			}
		}
	}
	return n
}

// listSteps returns the lines of the remedy of f. Where the remedy names the subject, they have the given list of subjects.
func (s Status) listSteps(f Finding, subjects string) []Line {
	advice := f.Advice()
	if len(f.ListRemedy) > 0 {
		advice.Text = strings.Join(f.ListRemedy, subjects)
	}
	return s.splitIntoLines(advice)
}

// SplitOffCause returns the first sentence of n, which names the cause, and the rest of n.
func (s Status) SplitOffCause(n Notice) (cause string, rest Notice) {
	rest = Notice{Finding: n.Finding, Lines: n.Lines[1:]}
	if len(n.Outlook) > 0 {
		rest.Lines = slices.Insert(slices.Clone(rest.Lines), 0, s.newSentence(strings.Join(n.Outlook, ". ")))
	}
	return s.newSentence(n.describeCause()).Text, rest
}

// splitIntoLines returns advice with each command on a line of its own.
func (s Status) splitIntoLines(advice remedy.Advice) (lines []Line) {
	text := advice.Text
	for _, command := range advice.Commands {
		text = strings.ReplaceAll(text, `"`+command+`"`, "\n"+command+"\n")
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); slices.Contains(advice.Commands, line) {
			lines = append(lines, Line{AbbreviateCommand(line), true})
		} else if line = strings.TrimLeft(line, ".,;# "); line != "" {
			lines = append(lines, s.newSentence(line))
		}
	}
	return lines
}
