package view

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Ago returns the time from t to now, in words.
func Ago(now, t time.Time) string {
	return max(now.Sub(t), 0).Truncate(time.Second).String() + " ago"
}

// FormatMillis returns the duration of a stage, rounded to about three digits.
func FormatMillis(ms float64) string {
	d := time.Duration(ms * float64(time.Millisecond))
	switch {
	case d < 10*time.Millisecond:
		return d.Round(100 * time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// FormatTimeOfDay returns the time of day of t. It adds the date unless t is on the same day as now.
func FormatTimeOfDay(now, t time.Time) string {
	if t.Local().Format(time.DateOnly) == now.Local().Format(time.DateOnly) {
		return t.Local().Format("15:04")
	}
	return t.Local().Format("2006-01-02 15:04")
}

// FormatCount returns n with its noun, which gets an s unless n is 1.
func FormatCount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// JoinNames returns a list such as "lb1, lb2 and lb3".
func JoinNames(names []string, conjunction string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
	}
	return strings.Join(names, "")
}

// word matches a word, a name or a path, without a full stop at its end.
var word = regexp.MustCompile(`[\w/-]+(\.[\w/-]+)*`)

// Capitalize returns text with a capital letter, unless it begins with the name of a member, a program or a file.
func (s Status) Capitalize(text string) string {
	first := word.FindString(text)
	_, isMember := s.Member(first)
	if isMember || slices.Contains([]string{"", s.Self, "buoy", "systemd"}, first) || strings.ContainsAny(first, "._/-") {
		return text
	}
	return strings.Replace(text, first, strings.ToUpper(first[:1])+first[1:], 1)
}

// FormatSentence returns text with a capital letter and a full stop.
func (s Status) FormatSentence(text string) string { return s.newSentence(text).Text }

// newSentence returns text with a capital letter and a full stop.
func (s Status) newSentence(text string) Line {
	if strings.TrimRight(text, ".:?") == text {
		text += "."
	}
	return Line{Text: s.Capitalize(text)}
}

// HealthLabel returns the word that stands for h.
func HealthLabel(h Health) string {
	return map[Health]string{HealthOK: "healthy", HealthWarning: "warning", HealthDegraded: "DEGRADED"}[h]
}

// PauseOrigin describes when the pause p began, and which member received the request.
func PauseOrigin(p fsm.Pause) string {
	return fmt.Sprintf("since %s, by %s", p.Since.Local().Format(time.DateTime), p.By)
}
