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
	MonitorAdded bool     // the URL is one that buoy adds or has added
	Insecure     bool     // the certificate is not for that URL
	Ports        []uint16 // where clients connect, at most 16; none if HAProxy serves no clients

	Added        []Line // the lines to add, in the order of the file
	ManualReason string // why the operator has to add them; "" if Apply can
	Rules        []Line // for the bridge: corrected lines for rules of the operator, which Apply leaves as they are

	Bridge BridgeState // from ProposeBridge

	file   *file
	listen []address // where HAProxy does not listen yet
	usable func(socket string) bool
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
	Text    string // without indentation; "" with Old: that line is removed
	Old     string // the line that it replaces, in Plan.Added one that buoy has written; "" if it only adds

	after  int // the index of the line above it, or of Old; -1: at the top
	indent string
}

// address is where a new bind line makes HAProxy listen.
type address struct {
	netip.AddrPort
	last        uint16 // of a range of ports
	transparent bool   // this machine may not have it
}

// refuse leaves the change to the operator. The first reason counts.
func (p *Plan) refuse(format string, args ...any) {
	p.ManualReason = cmp.Or(p.ManualReason, fmt.Sprintf(format, args...))
}

// add adds a line to s, after the line after.
func (p *Plan) add(s *section, after line, text string) {
	if after.nested {
		p.refuse("line %d is within .if", after.at+1)
	}
	like := after
	if after.at == s.lines[0].at { // the name of the section, which is not indented
		like = line{at: -1}
		if len(s.lines) > 1 {
			like = s.lines[1]
		}
	}
	p.Added = append(p.Added, Line{Section: s.title(), Text: text, after: after.at, indent: p.file.indent(like.at)})
}

// indent returns the white space before a line of the file.
func (f *file) indent(at int) string {
	if at < 0 {
		return "    "
	}
	return f.lines[at][:len(f.lines[at])-len(strings.TrimLeft(f.lines[at], " \t"))]
}

// finish puts the lines into the order of the file. Without lines, there is nothing to refuse.
func (p *Plan) finish() {
	for _, lines := range [][]Line{p.Added, p.Rules} {
		slices.SortStableFunc(lines, func(a, b Line) int { return a.after - b.after })
	}
	if len(p.Added) == 0 {
		p.ManualReason = ""
	}
}

// text returns the new file.
func (p *Plan) text() string {
	end := "\n"
	if strings.HasSuffix(p.file.lines[0], "\r\n") {
		end = "\r\n"
	}
	lines := slices.Clone(p.file.lines)
	lines[len(lines)-1] += end // which the last one lacks, also if it is empty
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

// compareLines orders lines as in the new file: one that replaces a line comes before those that are added below it.
func compareLines(a, b Line) int {
	return cmp.Or(a.after-b.after, min(len(b.Old), 1)-min(len(a.Old), 1))
}

// String returns the lines to add as a diff, each section with its name and the line above the new one. If the operator
// has to add them, it returns only the sections and the lines.
func (p Plan) String() string {
	var b strings.Builder
	name, text, added := "   ", "  +    ", "  +"
	if p.ManualReason != "" {
		name, text, added = "  ", "    ", "  "
	}
	section, above := "", -1
	for _, l := range p.Added {
		switch {
		case l.Section == section:
		case l.Text == l.Section: // a new one
			b.WriteString(added + l.Text + "\n")
		default:
			b.WriteString(name + l.Section + "\n")
		}
		isNew := l.Text != "" && l.Text != l.Section
		switch {
		case l.Old != "" && p.ManualReason != "":
			b.WriteString(text + "# remove: " + l.Old + "\n")
		case l.Old != "" || isNew && p.ManualReason == "" && l.after != above:
			b.WriteString(p.file.context(l))
		}
		if isNew {
			b.WriteString(text + l.Text + "\n")
		}
		section, above = l.Section, l.after
	}
	return oneline.CleanLines(b.String())
}

// width is that of a terminal.
const width = 80

// context returns the line above l, or the one that it replaces, as the diff shows it; "" if that names the section.
func (f *file) context(l Line) string {
	if l.Old != "" {
		return "  -    " + l.Old + "\n"
	}
	if _, head := slices.BinarySearchFunc(f.sections, l.after, func(s *section, at int) int { return s.lines[0].at - at }); head {
		return ""
	}
	text := []rune("       " + strings.TrimSpace(f.lines[l.after]))
	if len(text) > width {
		text = append(text[:width-1], '…')
	}
	return string(text) + "\n"
}
