package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestOtherWordsLeadToCommands: none of them is a command, none is there twice, and what they point to exists.
func TestOtherWordsLeadToCommands(t *testing.T) {
	root := newRootCommand()
	exists := func(words ...string) bool {
		cmd, rest, err := root.Find(words)
		return err == nil && cmd != root && (len(rest) == 0 || !cmd.HasSubCommands())
	}
	var seen []string
	for _, o := range commandSuggestions {
		for word := range strings.FieldsSeq(o.words) {
			if exists(word) || slices.Contains(seen, word) {
				t.Errorf("%s is a command, or there twice", word)
			}
			seen = append(seen, word)
		}
		for _, quoted := range regexp.MustCompile(`"buoy ([^"]+)"`).FindAllStringSubmatch(o.instead, -1) {
			if !exists(strings.Fields(quoted[1])...) {
				t.Errorf("%s leads to buoy %s, which does not exist", o.words, quoted[1])
			}
		}
	}
	for word := range strings.FieldsSeq("logs members failover validate start stop restart failback peers test config promote maintenance") {
		if suggestCommand(word) == "" {
			t.Errorf("nothing is known about %s", word)
		}
	}
}

// TestExamplesFitTheTerminal: what people copy from a help text must not break into two lines.
func TestExamplesFitTheTerminal(t *testing.T) {
	for _, cmd := range newRootCommand().Commands() {
		for line := range strings.SplitSeq("  "+cmd.UseLine()+"\n"+cmd.Example, "\n") {
			if len(line) > 80 {
				t.Errorf("%d letters: %s", len(line), line)
			}
		}
	}
}

func TestSinceIsATimeOrADuration(t *testing.T) {
	now := time.Date(2026, 12, 20, 14, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"2h": "2026-12-20 12:00:00", "1d": "2026-12-19 14:00:00", "5m ago": "2026-12-20 13:55:00", "13:30": "2026-12-20 13:30:00",
		"23:59": "2026-12-19 23:59:00", "2026-12-01": "2026-12-01 00:00:00", "2026-12-01 04:05": "2026-12-01 04:05:00",
		"2026-12-01T04:05:06Z": "2026-12-01 05:05:06",
	} {
		got, err := parseSince(text, now)
		if err != nil || got.In(now.Location()).Format(time.DateTime) != want {
			t.Errorf("%s: %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-2h", "soon", "25:00", "0s"} {
		if got, err := parseSince(text, now); err == nil {
			t.Errorf("%q: %v, want an error", text, got)
		}
	}
}
