package docs

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestAllCodesHaveAMeaning: the table of meanings has each code of a finding.
func TestAllCodesHaveAMeaning(t *testing.T) {
	codes := regexp.MustCompile(`Code = "(\w+)"`).FindAllStringSubmatch(read(t, "../internal/view/finding_codes.go"), -1)
	for _, code := range codes {
		if _, known := view.Meanings[view.Code(code[1])]; !known {
			t.Errorf("view.Meanings lacks %s", code[1])
		}
	}
	if len(codes) != len(view.Meanings) {
		t.Errorf("finding_codes.go has %d codes, and view.Meanings %d", len(codes), len(view.Meanings))
	}
}

// TestAllCodesAreListed: a row of findings.md explains each code. If the code has a kind of alert of its own, the row of that kind
// names it.
func TestAllCodesAreListed(t *testing.T) {
	findings, alerts, _ := strings.Cut(read(t, "findings.md"), "\n## Kinds of alerts\n")
	findRow := func(table, name string) string {
		return regexp.MustCompile("(?m)^\\|[^|]*`" + name + "`.*$").FindString(table)
	}
	for code, meaning := range view.Meanings {
		if findRow(findings, string(code)) == "" {
			t.Errorf("findings.md does not list %s", code)
		}
		if kind := string(meaning.Alert.Kind); kind != "" && !strings.Contains(findRow(alerts, kind), "`"+string(code)+"`") {
			t.Errorf("findings.md does not say that %s has the alert %s", code, kind)
		}
	}
}

// TestQuotedLinesExist: what findings.md quotes in the column "the line says" is part of a text of the program. … stands for what
// the program puts in.
func TestQuotedLinesExist(t *testing.T) {
	testutil.SlowWithRace(t)
	said, quotes := slices.Collect(maps.Keys(readTexts(t))), 0
	for _, table := range findTables(read(t, "findings.md")) {
		if table[0][1] != "the line says" {
			continue
		}
		for _, row := range table[1:] {
			for _, quote := range span.FindAllStringSubmatch(row[1], -1) {
				quotes++
				wanted := shape(strings.ReplaceAll(quote[1], "…", "%s"))
				wanted = strings.Trim(wanted, "* ")
				if !slices.ContainsFunc(said, func(text string) bool { return strings.Contains(text, wanted) }) {
					t.Errorf("findings.md quotes %q, which the program does not say", quote[1])
				}
			}
		}
	}
	if quotes < len(view.Meanings) {
		t.Errorf("%d quotes: this test no longer reads the page", quotes)
	}
}

// TestAllWaitsAreListed: findings.md has a row for each reason for which an address waits, and for no other.
func TestAllWaitsAreListed(t *testing.T) {
	_, waits, _ := strings.Cut(read(t, "../internal/view/words_waits.go"), "var waitEnds")
	waits, _, _ = strings.Cut(waits, "\n}\n")
	var codes []string
	for _, constant := range regexp.MustCompile(`(Reason\w+) Code = "(\w+)"`).FindAllStringSubmatch(read(t, "../fsm/reason.go"), -1) {
		if strings.Contains(waits, "fsm."+constant[1]+":") {
			codes = append(codes, constant[2])
		}
	}
	wantListed(t, "findings.md", "Why the address waits", codes)
}

// TestAllKindsOfAlertsAreListed: findings.md has a row for each kind of alert, and for no other.
func TestAllKindsOfAlertsAreListed(t *testing.T) {
	source := read(t, "../fsm/event.go") + read(t, "../internal/notify/try.go")
	wantListed(t, "findings.md", "Kinds of alerts", findAll(`EventKind = "(\w+)"`, source))
}

// TestAllKeysOfAWebhookAreListed: api.md has a row for each key of an alert's JSON, and for no other.
func TestAllKeysOfAWebhookAreListed(t *testing.T) {
	wantListed(t, "api.md", "Webhooks", findAll(`json:"(\w+)`, read(t, "../internal/notify/message.go")))
}

// wantListed wants the first columns of the tables in a section of a page to have exactly these names.
func wantListed(t *testing.T, path, section string, names []string) {
	t.Helper()
	_, text, _ := strings.Cut(read(t, path), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	var listed []string
	for _, cell := range firstColumn.FindAllStringSubmatch(text, -1) {
		listed = append(listed, findAll(span.String(), cell[1])...)
	}
	slices.Sort(listed)
	slices.Sort(names)
	if len(names) == 0 || !slices.Equal(listed, names) {
		t.Errorf("%s, %s, lists\n%q\nand the program has\n%q", path, section, listed, names)
	}
}

// findAll returns the first group of each match of pattern in text.
func findAll(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}
