package haproxycfg

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Plan is what buoy.yaml should say about HAProxy, and the lines that haproxy.cfg lacks for that.
type Plan struct {
	Socket       string   // the stats socket
	Monitor      string   // the monitor URL, or tcp://host:port
	MonitorAdded bool     // whether Monitor has the path that buoy adds, config.MonitorPath
	Insecure     bool     // whether Monitor uses TLS with a certificate that is for another name
	Ports        []uint16 // where clients connect, at most 16; none if HAProxy serves no clients
	OmittedPorts []uint16 // where clients connect too, but Ports has no room

	Added        []Line // the lines to add, in the order of the file
	ManualReason string // why the operator has to add them; "" if Apply can
	Rules        []Line // for the bridge: corrected lines for rules of the operator, which Apply leaves as they are

	Bridge BridgeState // set only by ProposeBridge

	file          *file
	newListeners  []listenAddress // the addresses of the new bind lines
	canOpenSocket func(socket string) bool
	copiedFrom    map[netip.AddrPort]bind // the original of each new bind line
	openings      []opening               // where these lines make services answer
	omissions     []omission              // the copies that are left out
	unusedIPs     []string                // the floating IPs at which no site will listen
}

// MisjudgedClients says what happens to clients as long as Rules are not corrected.
const MisjudgedClients = "`tcp-request connection` rules see the balancer that relays clients, not the clients: " +
	"limits refuse most of them, and blocked ones get in"

// Corrections returns Rules as a diff.
func (p Plan) Corrections() string {
	p.Added, p.ManualReason = p.Rules, ""
	return p.String()
}

// Line is a new line of haproxy.cfg.
type Line struct {
	Section string // such as "frontend www"
	Text    string // the line without indentation; if it is "" and Old is set, Old is removed
	Old     string // the line that Text replaces, or ""; in Plan.Added, always a line that buoy has written

	after  int // the index of the line above the new line, or of Old; -1 for the top of the file
	indent string
	above  string // the line above the new line; "" if that is the section's first line
}

// listenAddress is where a new bind line makes HAProxy listen.
type listenAddress struct {
	netip.AddrPort
	lastPort    uint16 // the end of a range of ports
	transparent bool   // whether HAProxy binds even if this machine lacks the address
}

// leaveToOperator records why the operator has to add the lines by hand. Only the first reason is kept.
func (p *Plan) leaveToOperator(format string, args ...any) {
	p.ManualReason = cmp.Or(p.ManualReason, fmt.Sprintf(format, args...))
}

// addLine plans a new line in s below the line after, with the indentation of its neighbour.
func (p *Plan) addLine(s *section, after line, text string) {
	if after.conditional {
		p.leaveToOperator("line %d is within .if", after.index+1)
	}
	p.Added = append(p.Added, s.newLine(after, text))
}

// newLine returns a new line of the section below the line after, with the indentation of its neighbour.
func (s *section) newLine(after line, text string) Line {
	added := Line{Section: s.formatTitle(), Text: text, after: after.index, indent: "    "}
	if after.index != s.head.index {
		added.indent, added.above = after.indent(), strings.TrimSpace(after.text)
		return added
	}
	for second := range s.readLines() { // The section's first line is not indented, so its second line is the model.
		added.indent = second.indent()
		break
	}
	return added
}

// newReplacement returns a line of the section that replaces the line old. Without a text, it removes that line.
func (s *section) newReplacement(old line, text string) Line {
	replacement := s.newLine(old, text)
	replacement.Old = strings.TrimSpace(old.text)
	return replacement
}

// finish sorts the lines into the order of the file. If there are no lines to add, it clears ManualReason.
func (p *Plan) finish() {
	for _, lines := range [][]Line{p.Added, p.Rules} {
		slices.SortStableFunc(lines, func(a, b Line) int { return a.after - b.after })
	}
	if len(p.Added) == 0 {
		p.ManualReason = ""
	}
}

// renderFile returns the text of the file with the plan's lines.
func (p *Plan) renderFile() string {
	lines, end := strings.SplitAfter(p.file.text, "\n"), "\n"
	if strings.HasSuffix(lines[0], "\r\n") {
		end = "\r\n"
	}
	lines[len(lines)-1] += end // SplitAfter leaves the last element without a line end.
	var text strings.Builder
	next := 0 // the first line of the old file that is neither written nor replaced
	for _, l := range slices.SortedStableFunc(slices.Values(p.Added), compareLines) {
		kept := l.after + 1
		if l.Old != "" {
			kept--
		}
		text.WriteString(strings.Join(lines[next:max(next, kept)], ""))
		if l.Text != "" || l.Old == "" {
			text.WriteString(l.indent + l.Text + end)
		}
		next = l.after + 1
	}
	return strings.TrimSuffix(text.String()+strings.Join(lines[next:], ""), end)
}

// compareLines orders lines as in the new file: a replacement comes before the lines that are added below it.
func compareLines(a, b Line) int {
	return cmp.Or(a.after-b.after, min(len(b.Old), 1)-min(len(a.Old), 1))
}

// String returns the lines to add as a diff, each section with its name and the line above the new one. If the operator
// has to add them, it returns only the sections and the lines.
func (p Plan) String() string {
	var b strings.Builder
	// These are the prefixes of an existing section, a new line, and a new section.
	name, text, added := "   ", "  +    ", "  +"
	if p.ManualReason != "" {
		name, text, added = "  ", "    ", "  "
	}
	section, above := "", -1
	for _, l := range p.Added {
		switch {
		case l.Section == section:
			// The section's name is written already.
		case l.Text == l.Section:
			// The line begins a new section.
			b.WriteString(added + l.Text + "\n")
		default:
			b.WriteString(name + l.Section + "\n")
		}
		isNew := l.Text != "" && l.Text != l.Section
		beginsInsertion := isNew && p.ManualReason == "" && l.after != above
		switch {
		case l.Old != "" && p.ManualReason != "":
			b.WriteString(text + "# remove: " + l.Old + "\n")
		case l.Old != "" || beginsInsertion:
			b.WriteString(formatContextLine(l))
		}
		if isNew {
			b.WriteString(text + l.Text + "\n")
		}
		section, above = l.Section, l.after
	}
	return oneline.CleanLines(b.String())
}

// terminalWidth is the number of columns at which a context line of the diff is cut.
const terminalWidth = 80

// formatContextLine returns the existing line that the diff shows above l: the line that l replaces or follows. It returns
// "" if l follows the section's first line, which the diff shows anyway.
func formatContextLine(l Line) string {
	if l.Old != "" {
		return "  -    " + l.Old + "\n"
	}
	if l.above == "" {
		return ""
	}
	text := []rune("       " + l.above)
	if len(text) > terminalWidth {
		text = append(text[:terminalWidth-1], '…')
	}
	return string(text) + "\n"
}
