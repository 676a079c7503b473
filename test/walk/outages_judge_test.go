package walk

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// This file compares the titles of the mails with what clients have really got. It finds three kinds of mistakes.

// mistake is what is wrong with the mails of a cell.
type mistake string

const (
	untoldOutage mistake = "no critical title says that clients are not served, or may not be"
	untoldLength mistake = "no critical title gives the length of the outage"
	falseAlarm   mistake = "a title says for certain that clients are not served, but they are"
)

const (
	// longOutageTime is how long an outage may last without a mail, while a member can send one. An alert is due after
	// 10 s, and buoy has to detect the fault first.
	longOutageTime = 20 * time.Second
	// latestMailTime is how long the mail may take if the outage goes on. Without it, a mail that only the repair has
	// brought about would count.
	latestMailTime = time.Minute
	// lateNewsTime is how long a title may lag behind the end of an outage: buoy has to detect the end, and then waits
	// 10 s before it believes it. An outage below briefOutageTime excuses no title after its end.
	lateNewsTime    = 15 * time.Second
	briefOutageTime = 5 * time.Second
)

// What a title can say.
var (
	saysDoubt    = regexp.MustCompile(`may not be served|has given up`)
	saysOutage   = regexp.MustCompile(`are not served|no machine has|get errors|do not reach`)
	saysLength   = regexp.MustCompile(`after (?:an outage of )?(?:at least )?((?:\d+[hm])*\d+s)`)
	saysOutdated = regexp.MustCompile(`\(outdated, from (.*)\)$`)
)

// tellsOfOutage reports whether the title says that clients are not served, or may not be.
func (m mail) tellsOfOutage() bool { return saysDoubt.MatchString(m.title) || m.isCertain() }

// isCertain reports whether the title says for certain that clients are not served.
func (m mail) isCertain() bool {
	return saysOutage.MatchString(m.title) && !saysDoubt.MatchString(m.title)
}

// hasSeverity reports whether the title has this severity.
func (m mail) hasSeverity(severity view.Severity) bool {
	return strings.HasPrefix(m.title, "buoy web: "+string(severity)+": ")
}

// speaksOf returns the time that the title describes. People take it for the present, unless it says otherwise.
func (m mail) speaksOf() time.Time {
	if match := saysOutdated.FindStringSubmatch(m.title); match != nil {
		if madeAt, err := time.Parse(time.DateTime+" MST", match[1]); err == nil {
			return madeAt
		}
	}
	return m.at
}

// downtime is a time in which some clients were not served.
type downtime struct {
	from, to time.Time
	// tellableFrom is since when a member could send mail for longOutageTime of the outage. It is zero if none could.
	tellableFrom time.Time
	// isOpen says that clients were still not served when the play ended.
	isOpen bool
}

func (d downtime) length() time.Duration { return d.to.Sub(d.from) }

// needsMail reports whether people must be told of the outage.
func (d downtime) needsMail() bool { return !d.tellableFrom.IsZero() }

// covers reports whether a title that describes the time at can be about the outage.
func (d downtime) covers(at time.Time) bool {
	end := d.to
	if d.length() >= briefOutageTime {
		end = end.Add(lateNewsTime)
	}
	return !at.Before(d.from) && !at.After(end)
}

// isToldBy reports whether m tells of the outage in time.
func (d downtime) isToldBy(m mail) bool {
	isInTime := d.covers(m.at) && m.at.Sub(d.tellableFrom) <= latestMailTime
	return m.tellsOfOutage() && m.hasSeverity(view.SeverityCritical) && isInTime && !saysOutdated.MatchString(m.title)
}

// isMeasuredBy reports whether m follows the outage, and gives its length to within a quarter plus 10 s.
func (d downtime) isMeasuredBy(m mail) bool {
	match := saysLength.FindStringSubmatch(m.title)
	earliestEnd := d.to.Add(-downtimeInterval) // The outage has ended between two looks.
	if match == nil || m.isCertain() || !m.hasSeverity(view.SeverityCritical) || m.at.Before(earliestEnd) {
		return false
	}
	length, err := time.ParseDuration(match[1])
	return err == nil && (length-d.length()).Abs() <= d.length()/4+10*time.Second
}

// story is what has happened in one play of a cell, and what people were told.
type story struct {
	eventAt   time.Time
	downtimes []downtime
	mails     []mail
	history   []view.Fault // as a member shows it at the end
}

// findMistakes returns what is wrong with the mails.
func (s story) findMistakes() (mistakes []mistake) {
	for _, d := range s.downtimes {
		if d.needsMail() && !slices.ContainsFunc(s.mails, d.isToldBy) {
			mistakes = append(mistakes, untoldOutage)
		}
		if d.needsMail() && !d.isOpen && !slices.ContainsFunc(s.mails, d.isMeasuredBy) {
			mistakes = append(mistakes, untoldLength)
		}
	}
	for _, m := range s.mails {
		isTrue := slices.ContainsFunc(s.downtimes, func(d downtime) bool { return d.covers(m.speaksOf()) })
		if m.isCertain() && !isTrue {
			return append(mistakes, falseAlarm)
		}
	}
	return mistakes
}

// countTitles returns how many titles tell of the outage d.
func (s story) countTitles(d downtime) (titles int) {
	for _, m := range s.mails {
		if m.tellsOfOutage() && d.covers(m.speaksOf()) {
			titles++
		}
	}
	return titles
}

// String returns the outages and the mails, with the seconds since the event.
func (s story) String() string {
	var text strings.Builder
	text.WriteString("outages:")
	for _, d := range s.downtimes {
		fmt.Fprintf(&text, " %.0f..%.0fs", d.from.Sub(s.eventAt).Seconds(), d.to.Sub(s.eventAt).Seconds())
		if d.needsMail() {
			fmt.Fprintf(&text, " (titles: %d)", s.countTitles(d))
		}
	}
	for _, m := range s.mails {
		fmt.Fprintf(&text, "\n%4.0fs %s: %s", m.at.Sub(s.eventAt).Seconds(), m.sender, m.title)
	}
	return text.String()
}

func TestJudgeFindsMistakesInMails(t *testing.T) {
	at := func(second int) time.Time { return time.Date(2000, 1, 1, 0, 0, second, 0, time.UTC) }
	long := []downtime{{from: at(0), to: at(90), tellableFrom: at(0)}}
	const (
		down   = "clients are not served: HAProxy is not running on lb1"
		unsure = "clients may not be served: no machine has answered"
		end    = "clients are served again, after 1m28s"
		late   = down + " (outdated, from 2000-01-01 00:00:12 UTC)"
	)
	untold, unmeasured, alarm := []mistake{untoldOutage}, []mistake{untoldLength}, []mistake{falseAlarm}
	for _, test := range []struct {
		name      string
		downtimes []downtime
		titles    map[int]string // by the second of their arrival
		want      []mistake
	}{
		{"told", long, map[int]string{12: down, 100: end}, nil},
		{"told with doubt", long, map[int]string{12: unsure, 100: end}, nil},
		{"told by its cause", long, map[int]string{12: "no machine has it", 95: "after an outage of 1m30s"}, nil},
		{"silence", long, nil, []mistake{untoldOutage, untoldLength}},
		{"only a FAULT", long, map[int]string{12: "lb1 is in FAULT", 100: end}, untold},
		{"only an earlier doubt", long, map[int]string{-50: unsure, 100: end}, untold},
		{"told at the repair", long, map[int]string{89: down, 100: end}, untold},
		{"told as outdated", long, map[int]string{50: late, 100: end}, untold},
		{"told as a warning", long, map[int]string{12: "warning: " + down, 100: end}, untold},
		{"ended as a warning", long, map[int]string{12: down, 100: "warning: " + end}, unmeasured},
		{"no length", long, map[int]string{12: down, 100: "clients are served again"}, unmeasured},
		{"too short", long, map[int]string{12: down, 100: "clients are served again, after 50s"}, unmeasured},
		{"too long", long, map[int]string{12: down, 100: "clients are served again, after 3m10s"}, unmeasured},
		{"a length before the end", long, map[int]string{12: down, 80: end}, unmeasured},
		{
			"a length between two looks",
			[]downtime{{at(0), at(90).Add(downtimeInterval / 2), at(0), false}},
			map[int]string{12: down, 90: end},
			nil,
		},
		{"no end", []downtime{{at(0), at(90), at(0), true}}, map[int]string{12: down}, nil},
		{"nobody can send", []downtime{{from: at(0), to: at(90)}}, nil, nil},
		{"doubt without an outage", nil, map[int]string{12: unsure}, nil},
		{"certain without an outage", nil, map[int]string{12: down}, alarm},
		{"certain after a failover", []downtime{{from: at(0), to: at(2)}}, map[int]string{12: down}, alarm},
		{"certain before the outage", long, map[int]string{-5: down, 12: down, 100: end}, alarm},
		{"certain just after the outage", long, map[int]string{12: down, 95: down, 100: end}, nil},
		{"certain long after the outage", long, map[int]string{12: down, 100: end, 130: down}, alarm},
		{"late and true", long, map[int]string{12: down, 100: end, 130: late}, nil},
		{"late and never true", nil, map[int]string{130: late}, alarm},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := story{eventAt: at(0), downtimes: test.downtimes}
			for second, title := range test.titles {
				if !strings.HasPrefix(title, "warning: ") {
					title = "critical: " + title
				}
				s.mails = append(s.mails, mail{at: at(second), sender: "lb1", title: "buoy web: " + title})
			}
			if got := s.findMistakes(); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
