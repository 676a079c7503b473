package lab

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The bounds that README.md gives are those of the judge.
func TestDocumentGivesTheBounds(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	s := (&World{system: Buoy{}}).setup()
	for property, bound := range map[string]string{
		"P2": s.Settle.String(), "P3": s.Detect.String(), "P4": s.Repair.String(), "P5": s.Cause.String(), "P6": s.Minority.String(),
		"P10": fmt.Sprintf("%.0f minutes; red %v", s.Rescue.Minutes(), s.Notice),
	} {
		bound = regexp.MustCompile(`(\d)s$`).ReplaceAllString(bound, "$1 s")
		row := regexp.MustCompile(`(?m)^\| ` + property + ` \|.*$`).FindString(string(text))
		if !strings.Contains(row, bound) {
			t.Errorf("%s is bound by %s; README.md: %s", property, bound, row)
		}
	}
}
