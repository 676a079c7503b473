package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// listIndex returns the sections of the index in their order, each with its title and then its pages.
func listIndex(t *testing.T) (sections [][]string) {
	t.Helper()
	for _, section := range strings.Split(read(t, "README.md"), "\n## ")[1:] {
		title, _, _ := strings.Cut(section, "\n")
		sections = append(sections, append([]string{title}, findAll(`(?m)^- \[.+?\]\((.+?)\)`, section)...))
	}
	return sections
}

// TestIndexHasEachPage: the index lists each page once, and the README's table has the same sections and pages.
func TestIndexHasEachPage(t *testing.T) {
	index, listed := listIndex(t), append([]string{"../README.md", "README.md"}, movedPages...)
	for _, section := range index {
		listed = append(listed, section[1:]...)
	}
	if all := pages(t); !slices.Equal(slices.Sorted(slices.Values(listed)), slices.Sorted(slices.Values(all))) {
		t.Errorf("the index has\n%q\nand the pages are\n%q", listed, all)
	}
	tables := findTables(read(t, "../README.md"))
	var table [][]string
	for _, row := range tables[len(tables)-1][1:] {
		table = append(table, append([]string{row[0]}, findAll(`\(docs/(.+?)\)`, row[1])...))
	}
	if !slices.EqualFunc(table, index, slices.Equal) {
		t.Errorf("the README's table has\n%q\nand the index\n%q", table, index)
	}
}

// TestTablesAreForLookingUp: no cell has more than 40 words, and outside the reference at most a fifth of the words are in tables.
func TestTablesAreForLookingUp(t *testing.T) {
	index := listIndex(t)
	reference := index[slices.IndexFunc(index, func(section []string) bool { return section[0] == "Reference" })]
	words, inTables := 0, 0
	for _, path := range pages(t) {
		page, inCells := block.ReplaceAllString(read(t, path), ""), 0
		for _, row := range slices.Concat(findTables(page)...) {
			for _, cell := range row {
				n := countWords(cell)
				inCells += n
				if n > 40 {
					t.Errorf("%s: a cell of %d words: %s", path, n, cell)
				}
			}
		}
		if !slices.Contains(reference, path) {
			words += countWords(page)
			inTables += inCells
		}
	}
	t.Logf("outside the reference, %d of %d words are in tables", inTables, words)
	if inTables == 0 || inTables > words/5 {
		t.Errorf("outside the reference, %d of %d words are in tables; allowed: a fifth", inTables, words)
	}
}

var (
	tableRows = regexp.MustCompile(`(?m)(^ *\|.*\|\n)+`)
	unread    = regexp.MustCompile(`(?s)<!--.*?-->|\]\([^)]*\)`) // comments, and the targets of links
	word      = regexp.MustCompile(`\S*[\pL\d]\S*`)
)

// findTables returns the cells of each table on a page, by row. The first row has the headings.
func findTables(page string) (tables [][][]string) {
	for _, text := range tableRows.FindAllString(page, -1) {
		var rows [][]string
		for line := range strings.Lines(strings.ReplaceAll(text, `\|`, "¦")) {
			cells := strings.Split(strings.TrimSpace(line), "|")
			cells = cells[1 : len(cells)-1]
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells)
		}
		tables = append(tables, slices.Delete(rows, 1, 2)) // The second line only ends the headings.
	}
	return tables
}

func countWords(text string) int {
	text = strings.ReplaceAll(unread.ReplaceAllString(text, ""), "<br>", " ")
	return len(word.FindAllString(text, -1))
}

// TestManualIsShort limits the words of the manual, counted as by wc -w docs/*.md.
func TestManualIsShort(t *testing.T) {
	const limit = 35000
	words := 0
	for _, path := range pages(t) {
		if path != "../README.md" {
			words += len(strings.Fields(read(t, path)))
		}
	}
	if words > limit {
		t.Errorf("the manual has %d words, want at most %d: say each thing once, and move algorithms to a DESIGN.md", words, limit)
	}
}
