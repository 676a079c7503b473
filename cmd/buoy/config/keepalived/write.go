package keepalived

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

const (
	commentColumn = 36  // as in examples/buoy.yaml
	maxWidth      = 120 // a comment that would make the line longer is written above it
)

// writer writes YAML with comments.
type writer struct {
	text    strings.Builder
	todo    int
	remarks []string // see Result.Remarks
}

// writeBlankLine writes an empty line between two groups of keys.
func (w *writer) writeBlankLine() {
	if text := w.text.String(); text != "" && !strings.HasSuffix(text, "\n\n") {
		w.text.WriteByte('\n')
	}
}

// writeComment writes a comment on a line of its own, and adds it to the remarks.
func (w *writer) writeComment(indent int, format string, args ...any) {
	w.addRemark(format, args...)
	w.writeNote(indent, format, args...)
}

// writeKey writes a line of YAML with a comment, which may be empty, and adds the comment to the remarks.
func (w *writer) writeKey(indent int, entry, format string, args ...any) {
	if fmt.Sprintf(format, args...) != "" {
		key, _, _ := strings.Cut(entry, ":")
		w.addRemark("%s: "+format, append([]any{key}, args...)...)
	}
	w.writeKeyWithNote(indent, entry, format, args...)
}

// addRemark adds a remark, unless there is an equal one.
func (w *writer) addRemark(format string, args ...any) {
	remark := strings.ReplaceAll(config.Printablef(format, args...), "TODO: ", "")
	if !slices.Contains(w.remarks, remark) {
		w.remarks = append(w.remarks, remark)
	}
}

// writeNote writes a note on a line of its own. A note is a comment that is no remark: it only describes the file, or
// asks for something that `buoy setup` does by itself.
func (w *writer) writeNote(indent int, format string, args ...any) {
	comment := config.Printablef(format, args...)
	w.countTODOs(comment)
	fmt.Fprintf(&w.text, "%s# %s\n", strings.Repeat(" ", indent), comment)
}

// writeKeyWithNote writes a line of YAML with a note beside it, or above it if the line would be too long. The note may
// be empty.
func (w *writer) writeKeyWithNote(indent int, entry, format string, args ...any) {
	entry = strings.Repeat(" ", indent) + entry
	comment := config.Printablef(format, args...)
	switch {
	case comment == "":
		fmt.Fprintln(&w.text, entry)
	case max(commentColumn, utf8.RuneCountInString(entry)+1)+2+utf8.RuneCountInString(comment) > maxWidth:
		w.writeNote(indent, format, args...)
		fmt.Fprintln(&w.text, entry)
	default:
		w.countTODOs(comment)
		fmt.Fprintf(&w.text, "%-*s # %s\n", commentColumn-1, entry, comment)
	}
}

func (w *writer) countTODOs(comment string) { w.todo += strings.Count(comment, "TODO:") }

// writeNoteList writes items as a note, several on each line.
func (w *writer) writeNoteList(head string, items []string) {
	line := head
	for i, item := range items {
		if i < len(items)-1 {
			item += ","
		}
		if len(line)+1+len(item) > maxWidth-20 {
			w.writeNote(0, "%s", line)
			line = " "
		}
		line += " " + item
	}
	w.writeNote(0, "%s", line)
}

// plainScalarPattern matches text that needs no quotes anywhere in YAML.
var plainScalarPattern = regexp.MustCompile(`^-*[A-Za-z/][A-Za-z0-9/._+@=-]*$`)

// formatScalar returns text as a YAML string, with quotes if it needs them.
func formatScalar(text string) string {
	switch strings.ToLower(text) {
	case "true", "false", "yes", "no", "on", "off", "null", "y", "n":
		return strconv.Quote(text)
	}
	if plainScalarPattern.MatchString(text) {
		return text
	}
	return strconv.Quote(text)
}

// formatFlowList returns the items as a YAML list in brackets.
func formatFlowList(items []string) string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = formatScalar(item)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// formatIP returns an address as a YAML string. If bracketed is true, an IPv6 address gets brackets, as it needs where a
// port could follow.
func formatIP(a netip.Addr, bracketed bool) string {
	switch {
	case a.Is4():
		return a.String()
	case bracketed:
		return `"[` + a.String() + `]"`
	}
	return `"` + a.String() + `"`
}
