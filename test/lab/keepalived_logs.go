package lab

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/test/lab/checker"
)

// line is one line of a keepalived's log.
type line struct {
	at   time.Duration
	text string
}

func (b *Balancer) keepalivedLog() (out []line) {
	text, _ := os.ReadFile(b.Path("daemon.log")) // none yet: no line
	for l := range strings.Lines(string(text)) {
		var at time.Duration
		stamp, rest, _ := strings.Cut(strings.TrimSpace(l), " ")
		if _, err := fmt.Sscan(stamp, (*int64)(&at)); err == nil {
			out = append(out, line{at, rest})
		}
	}
	return out
}

var stateLine = regexp.MustCompile(`Entering (MASTER|BACKUP|FAULT) STATE`)

// state returns the last state that the balancer's instance has logged.
func (b *Balancer) state() string {
	log := b.keepalivedLog()
	for _, l := range slices.Backward(log) {
		if m := stateLine.FindStringSubmatch(l.text); m != nil {
			return m[1]
		}
		// The line about the start of the VRRP process is no boundary: on a busy machine, that process logs its state first.
		if strings.Contains(l.text, "Starting Keepalived v") {
			break
		}
	}
	return ""
}

// Logs adds nothing: keepalived has no tickets.
func (Keepalived) Logs(*World, *checker.History) []string { return nil }

// noticed are the lines in which keepalived says that something is wrong.
var noticed = regexp.MustCompile(`Quorum lost|Script .* now returning|returned 1|Entering FAULT|timed? ?out|Receive advertisement timeout|received .*priority 0|Backup received priority 0`)

// Marks reads every host's log: the first line about the fault shows when it was noticed.
func (k Keepalived) Marks(w *World, since time.Duration, to *Balancer) (detected, elected time.Duration) {
	for _, b := range w.Balancers {
		for _, l := range b.keepalivedLog() {
			if l.at <= since {
				continue
			}
			if noticed.MatchString(l.text) && (detected == 0 || l.at < detected) {
				detected = l.at
			}
			if b == to && elected == 0 && strings.Contains(l.text, "Entering MASTER STATE") {
				elected = l.at
			}
		}
	}
	return detected, elected
}
