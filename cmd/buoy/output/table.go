package output

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// table is rows of cells. The first row holds the columns' names.
type table [][]string

// formatLines returns the rows with aligned columns. While a line is longer than width (0 means unlimited), it leaves out
// the columns in optional, one after another, and finally wraps the text of the last column. An element of optional may
// name several columns, separated by spaces, which are left out together.
func (t table) formatLines(width int, optional ...string) []string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range t {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush() // a Builder returns no errors
	lines := strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
	tooLong := func(line string) bool { return utf8.RuneCountInString(line) > width }
	switch {
	case width == 0 || !slices.ContainsFunc(lines, tooLong):
		return lines
	case len(optional) == 0:
		last := t[0][len(t[0])-1]
		before := utf8.RuneCountInString(strings.TrimSuffix(lines[0], last))
		for i, line := range lines {
			row := []rune(line)
			lines[i] = string(row[:before]) + wrapText(string(row[before:]), before, width)
		}
		return lines
	}
	return t.withoutColumns(strings.Fields(optional[0])...).formatLines(width, optional[1:]...)
}

// withoutColumns returns the table without the columns of these names.
func (t table) withoutColumns(names ...string) table {
	smaller := make(table, len(t))
	for i, row := range t {
		for column, cell := range row {
			if !slices.Contains(names, t[0][column]) {
				smaller[i] = append(smaller[i], cell)
			}
		}
	}
	return smaller
}
