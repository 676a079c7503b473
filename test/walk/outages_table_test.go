package walk

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file reads and writes the table of outages, and says when a cell has become worse.

const outageFile = "testdata/outages.txt"

const outageFileHead = `# What clients get within %.0f s of an event at the holder. TestSimOutages checks this table, and rewrites it with -update.
#
# "3.2/2" means 3.2 s without service, and two moves, at worst in %d or more tries. The cloud takes 1 s for a move. "!" means that no
# further failover is possible afterwards, for lack of a majority or of a healthy balancer.
#
# A row names the site, and what has happened there before the event. lb1 holds the address at first. lb2 is next, except among
# equals, where lb3 is. A witness is lb3. A slow disk takes %v for an fsync, and a stalled disk stores nothing.
# "The key" is keep_without_majority, on two balancers and a witness. If nobody is eligible, a check fails although clients are served.
#
# The event strikes whichever member holds the address by then:
`

// unplayed stands for a cell that has no value yet.
const unplayed = "?"

// outage is what the clients get in one cell.
type outage struct {
	unserved time.Duration
	moves    int
	// hasNoFailover says that no majority or no healthy balancer remains. It only explains a long wait to the table's reader.
	hasNoFailover bool
}

func (o outage) String() string {
	text := fmt.Sprintf("%.1f/%d", o.unserved.Seconds(), o.moves)
	if o.hasNoFailover {
		text += "!"
	}
	return text
}

func parseOutage(text string) (o outage, err error) {
	var seconds float64
	_, err = fmt.Sscanf(text, "%f/%d", &seconds, &o.moves)
	o.unserved = time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
	o.hasNoFailover = strings.HasSuffix(text, "!")
	return o, err
}

// isWorseThan reports whether o has more moves than other, or an outage that is longer by more than a quarter plus a second.
func (o outage) isWorseThan(other outage) bool {
	return o.moves > other.moves || o.unserved > other.unserved+other.unserved/4+time.Second
}

// worstOf returns the longer outage and the higher number of moves, even if they come from different tries.
func worstOf(a, b outage) outage {
	return outage{max(a.unserved, b.unserved), max(a.moves, b.moves), a.hasNoFailover || b.hasNoFailover}
}

// cell is a place in the table.
type cell struct{ row, event string }

// outageTable is the content of outageFile. The rows are played in parallel.
type outageTable struct {
	mu    sync.Mutex
	cells map[cell]outage
}

func (table *outageTable) get(at cell) (o outage, isRecorded bool) {
	table.mu.Lock()
	defer table.mu.Unlock()
	o, isRecorded = table.cells[at]
	return o, isRecorded
}

func (table *outageTable) set(at cell, o outage) {
	table.mu.Lock()
	defer table.mu.Unlock()
	table.cells[at] = o
}

// readOutageTable reads outageFile. Its first line that is not a comment names the columns.
func readOutageTable(t *testing.T) *outageTable {
	t.Helper()
	text, err := os.ReadFile(outageFile)
	if err != nil {
		t.Fatal(err)
	}
	table := &outageTable{cells: map[cell]outage{}}
	var columns []string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") || strings.TrimSpace(line) == "" {
			continue
		}
		row, rest, _ := strings.Cut(line, "|")
		fields := strings.Fields(rest)
		if columns == nil {
			columns = fields
			continue
		}
		if len(fields) != len(columns) {
			t.Fatalf("%s: want %d cells in %q", outageFile, len(columns), line)
		}
		for i, field := range fields {
			if field == unplayed {
				continue
			}
			o, err := parseOutage(field)
			if err != nil {
				t.Fatalf("%s: %q in %q: %v", outageFile, field, line, err)
			}
			table.set(cell{strings.TrimSpace(row), columns[i]}, o)
		}
	}
	return table
}

// format returns the text of outageFile. It has the rows and the columns that exist today.
func (table *outageTable) format() string {
	var text strings.Builder
	fmt.Fprintf(&text, outageFileHead, watchTime.Seconds(), outageTries, verySlowFsync)
	for _, event := range holderEvents {
		fmt.Fprintf(&text, "#   %-8s %s\n", event.name, event.meaning)
	}
	writeLine := func(row string, formatCell func(cell) string) {
		fmt.Fprintf(&text, "%-63s|", row)
		for _, event := range holderEvents {
			fmt.Fprintf(&text, " %7s", formatCell(cell{row, event.name}))
		}
		text.WriteString("\n")
	}
	text.WriteString("\n")
	writeLine("site: background", func(at cell) string { return at.event })
	for _, row := range listOutageRows() {
		writeLine(row.name, func(at cell) string {
			if o, isRecorded := table.get(at); isRecorded {
				return o.String()
			}
			return unplayed
		})
	}
	return text.String()
}

func (table *outageTable) write(t *testing.T) {
	t.Helper()
	if err := os.WriteFile(outageFile, []byte(table.format()), 0o644); err != nil {
		t.Error(err)
	}
}

// TestOutageTableHasEachCell finds a new or renamed row at once, even if only the release check plays it.
func TestOutageTableHasEachCell(t *testing.T) {
	table := readOutageTable(t)
	rows := listOutageRows()
	for _, row := range rows {
		for _, event := range holderEvents {
			if _, isRecorded := table.get(cell{row.name, event.name}); !isRecorded {
				t.Errorf("%s lacks %s/%s. Run TestSimOutages with -update and BUOY_TESTS=release.", outageFile, row.name, event.name)
			}
		}
	}
	if want := len(rows) * len(holderEvents); len(table.cells) > want {
		t.Errorf("%s has %d cells, but only %d are played. Run TestSimOutages with -update.", outageFile, len(table.cells), want)
	}
}

func TestCellIsWorseOnlyIfEachTryIs(t *testing.T) {
	for _, test := range []struct {
		name, recorded, tries string
		want                  string // the worst try, or "" if the cell is not worse
	}{
		{"the same", "8.0/1", "8.0/1", ""},
		{"at the tolerance", "8.0/1", "11.0/1", ""},
		{"beyond the tolerance", "8.0/1", "11.1/1 35.0/1 11.1/1 12.0/1", "35.0/1"},
		{"a further move", "8.0/1", "0.2/2 0.2/2 0.4/3 0.5/2", "0.5/3"},
		{"bad luck in three tries", "8.0/1", "35.0/1 35.0/1 35.0/1 7.0/1", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			parse := func(text string) outage {
				o, err := parseOutage(text)
				if err != nil {
					t.Fatal(err)
				}
				return o
			}
			tries := strings.Fields(test.tries)
			play := func() outage {
				next := tries[0]
				tries = tries[1:]
				return parse(next)
			}
			var got string
			if worst, isWorse := tryCell(play, func(o outage) bool { return o.isWorseThan(parse(test.recorded)) }); isWorse {
				got = worst.String()
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
