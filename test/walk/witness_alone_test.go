package walk

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// In these tests the witness has lost the balancers. Only a connection to the address can show what clients get.

const (
	seemsServed    = "Clients seem to be served"
	mayNotBeServed = "Clients may not be served"
)

// withLoneWitness calls body in a cloud and on own networks, after the witness has lost the members' network.
func withLoneWitness(t *testing.T, body func(s *site, witness *machine)) {
	testutil.Slow(t)
	many := rankedAndWitness.withProvider(hetzner)
	many.addresses, many.spread = 4, true
	for name, layout := range map[string]shape{
		"cloud":   rankedAndWitness,
		"layer2":  rankedAndWitness.withProvider(layer2),
		"keeping": rankedAndWitness.withProvider(layer2).withKeeping("lb1", "lb2"),
		"spread":  many,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSite(t, layout.withAlerts(), func(s *site) {
				s.advance(time.Minute)
				s.locked(func() { s.mails = nil })
				s.lb(3).setFaults(losesPrivateNetwork)
				body(s, s.lb(3))
			})
		})
	}
}

func TestLoneWitnessThatReachesTheSiteIsCalm(t *testing.T) {
	withLoneWitness(t, func(s *site, witness *machine) {
		s.advance(5 * time.Second)
		witness.wantCalmFor(35 * time.Second)
		witness.repair()
		s.advance(2 * time.Minute)
		if titles := s.listTitles(); len(titles) > 4 || slices.ContainsFunc(titles, tellsOfOutage) {
			s.failf("mails: %q", titles)
		}
	})
}

func TestLoneWitnessIsCalmAfterARestart(t *testing.T) {
	withLoneWitness(t, func(s *site, witness *machine) {
		witness.restartDaemon(time.Second)
		s.advance(time.Second)
		witness.wantCalmFor(40 * time.Second)
		if titles := s.listTitles(); slices.ContainsFunc(titles, tellsOfOutage) {
			s.failf("mails: %q", titles)
		}
	})
}

func TestLoneWitnessDoesNotVouchForTheFormerHolder(t *testing.T) {
	withLoneWitness(t, func(s *site, witness *machine) {
		s.advance(5 * time.Second)
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 10*time.Second)
		s.advance(20 * time.Second) // Any connection from before the move has expired.
		witness.wantCalmFor(20 * time.Second)
		text := witness.readStatus().Summarize()
		if !strings.Contains(text, "last seen on") || strings.Contains(text, "lb1 still has") {
			s.failf("the witness says: %s", text)
		}
	})
}

func TestLoneWitnessTellsOfDeadBalancers(t *testing.T) {
	for name, calm := range map[string]time.Duration{"at once": 0, "later": time.Minute} {
		t.Run(name, func(t *testing.T) {
			withLoneWitness(t, func(s *site, witness *machine) {
				s.advance(calm)
				if titles := s.listTitles(); slices.ContainsFunc(titles, tellsOfOutage) {
					s.failf("mails before the outage: %q", titles)
				}
				witness.powerOffOtherMembers()
				s.advance(45 * time.Second)
				if titles := s.listTitles(); !slices.ContainsFunc(titles, tellsOfOutage) {
					s.failf("mails: %q", titles)
				}
				if status := witness.readStatus(); !strings.HasPrefix(status.Verdict(), mayNotBeServed) {
					s.failf("the witness says: %s", status.Summarize())
				}
			})
		})
	}
}

// wantCalmFor expects that the status on the machine says throughout that clients seem to be served.
func (m *machine) wantCalmFor(duration time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end); m.advance(time.Second) {
		status := m.readStatus()
		if !strings.HasPrefix(status.Verdict(), seemsServed) || status.Health != view.HealthWarning {
			m.failf("%v says: %s: %s", m, status.Health, status.Summarize())
			return
		}
	}
}

// listTitles returns the titles of the mails that have arrived.
func (s *site) listTitles() (titles []string) {
	s.locked(func() {
		for _, each := range s.mails {
			titles = append(titles, each.title)
		}
	})
	return titles
}

func tellsOfOutage(title string) bool {
	return strings.Contains(title, "not be served") || strings.Contains(title, "not served") ||
		strings.Contains(title, "no machine has")
}

// TestLoneWitnessDoesNotBlameTheNetworkForADeadHolder has spread addresses, of which only some answer.
func TestLoneWitnessDoesNotBlameTheNetworkForADeadHolder(t *testing.T) {
	layout := shape{priorities: twoAndWitness.priorities, provider: hetzner, addresses: 4, spread: true}
	withSite(t, layout, func(s *site) {
		s.lb(3).setFaults(losesPrivateNetwork)
		s.advance(20 * time.Second)
		s.lb(2).powerOff()
		s.advance(time.Minute)
		if text := s.lb(3).readStatus().Summarize(); !strings.Contains(text, "ring back lb1 or lb2") {
			s.failf("the witness does not ask for the balancers: %s", text)
		}
	})
}
