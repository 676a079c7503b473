package public

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// pairLimit is how long the clients of a pair may wait, besides the cloud's time.
	pairLimit = 3 * time.Second
	// pairMargin is how much longer than keepalived's clients they may wait.
	pairMargin = 300 * time.Millisecond
	// forever is the wait of clients that were not served at the end.
	forever = time.Hour
)

// judgePair returns what a pair has done wrong in t, apart from its speed.
func (t Trial) judgePair() error {
	switch {
	case t.Moves != t.Play.moves:
		return fmt.Errorf("%s; want %d moves", t.cell(), t.Play.moves)
	case t.Lasts && !t.Play.givenUp:
		return fmt.Errorf("%s; want clients served", t.cell())
	}
	return nil
}

func (t Trial) wait() time.Duration {
	if t.Lasts {
		return forever
	}
	return t.Outage
}

// selectTrials returns the trials of one cell of the table, in the order of the clients' wait.
func selectTrials(trials []Trial, r pairRow, on pairSite, keepalived bool) []Trial {
	cell := slices.DeleteFunc(slices.Clone(trials), func(t Trial) bool {
		return t.Play.Key != r.key || t.Play.pairSite != on || t.Keepalived != keepalived
	})
	slices.SortFunc(cell, func(a, b Trial) int { return int(a.wait() - b.wait()) })
	return cell
}

// JudgePairSpeed returns an error for each trial in which the clients of buoy have waited too long, and for each cell whose
// median is too far above keepalived's.
func JudgePairSpeed(trials []Trial) (err error) {
	for _, r := range pairRows {
		theirs := selectTrials(trials, r, plainSite, true)
		for _, on := range pairSites {
			ours := selectTrials(trials, r, on, false)
			if len(ours) == 0 || len(theirs) == 0 || ours[0].Play.givenUp {
				continue
			}
			if slowest := ours[len(ours)-1]; slowest.wait() > pairLimit+pairMoveTime {
				err = errors.Join(err, fmt.Errorf("%s: %s; want at most %v", slowest.name(), slowest.cell(), pairLimit+pairMoveTime))
			}
			if our, their := ours[len(ours)/2], theirs[len(theirs)/2]; our.wait() > their.wait()+pairMargin {
				err = errors.Join(err, fmt.Errorf("%s: %s; want at most %v more than keepalived: %s", our.name(), our.cell(), pairMargin, their.cell()))
			}
		}
	}
	return err
}

// PairTable returns the trials of PairTrials as a table in Markdown.
func PairTable(trials []Trial) []byte {
	var b bytes.Buffer
	b.WriteString("| Two machines | keepalived |")
	for _, on := range pairSites {
		fmt.Fprintf(&b, " %s |", on.title)
	}
	b.WriteString("\n|" + strings.Repeat(" --- |", len(pairSites)+2) + "\n")
	for _, r := range pairRows {
		theirs := selectTrials(trials, r, plainSite, true)
		if len(theirs) == 0 {
			continue
		}
		fmt.Fprintf(&b, "| %s | %s |", r.title, formatPairCell(theirs))
		for _, on := range pairSites {
			fmt.Fprintf(&b, " %s |", formatPairCell(selectTrials(trials, r, on, false)))
		}
		b.WriteString("\n")
	}
	return b.Bytes()
}

// formatPairCell returns the shortest and the longest wait in sorted trials, and the most moves.
func formatPairCell(trials []Trial) string {
	format := func(t Trial) string {
		if t.Lasts {
			return "down"
		}
		return fmt.Sprintf("%.1f", t.Outage.Seconds())
	}
	waits := slices.Compact([]string{format(trials[0]), format(trials[len(trials)-1])})
	most := slices.MaxFunc(trials, func(a, b Trial) int { return a.Moves - b.Moves })
	return fmt.Sprintf("%s (%d)", strings.Join(waits, "–"), most.Moves)
}
