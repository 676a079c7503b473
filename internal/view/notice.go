package view

import (
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Notice is a finding as people read it: the fact, and then the steps of the remedy. It may stand for several members.
type Notice struct {
	Finding // about the first of those members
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

// anyMember stands for the name of a finding's member while findings are compared. No text from outside has control characters.
const anyMember = "\x00"

// pluralVerbs corrects a sentence whose subject becomes several members. Its first two rules keep the verb of another subject.
var pluralVerbs = strings.NewReplacer(" on "+anyMember, " on "+anyMember, " of "+anyMember, " of "+anyMember,
	anyMember+" is ", anyMember+" are ", anyMember+" has ", anyMember+" have ", anyMember+" does ", anyMember+" do ",
	anyMember+" runs, but has ", anyMember+" run, but have ", anyMember+" runs ", anyMember+" run ",
	anyMember+" points", anyMember+" point", " avoids it ", " avoids them ")

// Notices returns the ShownProblems for people. Findings that differ only in their subject are one Notice.
func (s Status) Notices() (notices []Notice) {
	shown := s.ShownProblems()
	for len(shown) > 0 {
		first := shown[0]
		var members []string
		hasOneRemedy := true
		shown = slices.DeleteFunc(shown, func(f Finding) bool {
			isAlike := f.Health == first.Health && f.withoutMember(f.Fact()) == first.withoutMember(first.Fact()) &&
				(f.Remedy == first.Remedy || f.withoutMember(f.Remedy) == first.withoutMember(first.Remedy))
			if isAlike && !slices.Contains(members, f.subject()) {
				members, hasOneRemedy = append(members, f.subject()), hasOneRemedy && f.Remedy == first.Remedy
			}
			return isAlike
		})
		notices = append(notices, s.newNotice(first, members, hasOneRemedy))
	}
	return notices
}

// newNotice returns the Notice that all these members have the finding f. Unless one remedy serves them all, a command that names
// the member is repeated for each.
func (s Status) newNotice(f Finding, members []string, hasOneRemedy bool) Notice {
	n := Notice{Finding: f}
	for i, line := range append([]Line{s.newSentence(f.Fact())}, s.splitIntoLines(f.Advice())...) {
		switch text := f.withoutMember(line.Text); {
		case len(members) == 1, text == line.Text, i > 0 && hasOneRemedy:
			n.Lines = append(n.Lines, line)
		case line.IsCommand:
			for _, member := range members {
				n.Lines = append(n.Lines, Line{strings.ReplaceAll(text, anyMember, member), true})
			}
		default:
			n.Lines = append(n.Lines, Line{Text: strings.ReplaceAll(pluralVerbs.Replace(text), anyMember, joinNames(members, "and"))})
		}
	}
	return n
}

// word matches a word, a name or a path, without a full stop at its end.
var word = regexp.MustCompile(`[\w/-]+(\.[\w/-]+)*`)

// subject returns the member that f is about. If the cloud does not confirm an address, the address stands in for the member.
func (f Finding) subject() string {
	if f.Code == Unconfirmed {
		return f.Address.String()
	}
	return f.Member
}

// withoutMember returns text with anyMember in place of the subject of f.
func (f Finding) withoutMember(text string) string {
	if f.Code == Unconfirmed {
		return strings.Replace(text, f.subject(), anyMember, 1)
	}
	return word.ReplaceAllStringFunc(text, func(w string) string {
		if w == f.Member {
			return anyMember
		}
		return w
	})
}

// splitIntoLines returns advice with each command on a line of its own.
func (s Status) splitIntoLines(advice remedy.Advice) (lines []Line) {
	text := advice.Text
	for _, command := range advice.Commands {
		text = strings.ReplaceAll(text, `"`+command+`"`, "\n"+command+"\n")
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); slices.Contains(advice.Commands, line) {
			lines = append(lines, Line{line, true})
		} else if line = strings.TrimLeft(line, ".,;# "); line != "" {
			lines = append(lines, s.newSentence(line))
		}
	}
	return lines
}

// newSentence returns text with a capital letter and a full stop.
func (s Status) newSentence(text string) Line {
	if strings.TrimRight(text, ".:?") == text {
		text += "."
	}
	return Line{Text: s.capitalize(text)}
}

// capitalize returns text with a capital letter, unless it begins with the name of a member, a program or a file.
func (s Status) capitalize(text string) string {
	first := word.FindString(text)
	_, isMember := s.Member(first)
	if isMember || slices.Contains([]string{"", s.Self, "buoy", "systemd"}, first) || strings.ContainsAny(first, "._/-") {
		return text
	}
	return strings.Replace(text, first, strings.ToUpper(first[:1])+first[1:], 1)
}

// joinNames returns a list such as "lb1, lb2 and lb3".
func joinNames(names []string, conjunction string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
	}
	return strings.Join(names, "")
}
