package output

import (
	"fmt"
	"strings"
)

// markdownEscapes escapes the characters that Markdown would take for emphasis, links or HTML.
var markdownEscapes = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "`", "\\`", "[", `\[`, "<", `\<`)

// FormatManOptions returns the flags of a help text as a section in Markdown, from which man pages are made. Each flag has a
// line of its own, and its description is indented below it. Without flags, it returns "".
func FormatManOptions(title, help string) string {
	var list strings.Builder
	for line := range strings.Lines(help) {
		flag, description, _ := strings.Cut(strings.TrimSpace(line), "  ")
		fmt.Fprintf(&list, "\n**%s**\n: %s\n", markdownEscapes.Replace(flag), markdownEscapes.Replace(strings.TrimSpace(description)))
	}
	if list.Len() == 0 {
		return ""
	}
	return "\n\n# " + title + "\n" + list.String()
}
