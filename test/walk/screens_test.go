package walk

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
	httpapi "github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

var (
	spreadOverThree = shape{priorities: threeRanked.priorities, spread: true}
	slowCloud       = shape{priorities: threeRanked.priorities, moveTime: 8 * time.Second}
)

// addressSituations are the situations in which the addresses matter, beyond those of the gallery.
var addressSituations = []situation{
	{name: "stranger", shape: threeRanked, play: onHolder(func(m *machine) {
		m.mustRequest(fsm.RequestPause, nil)
		m.giveToStranger(len(m.ips))
	})},
	{name: "stranger-has-some", shape: threeRanked, play: onHolder(func(m *machine) {
		m.mustRequest(fsm.RequestPause, nil)
		m.giveToStranger((len(m.ips) + 5) / 6)
	})},
	{name: "moving", shape: slowCloud, play: stopHolderBriefly},
	{name: "added-by-hand", shape: ownNetwork, play: onHolder(func(m *machine) {
		m.lb(3).powerOff()
		m.powerOff()
		m.advance(settle)
		m.lb(2).addByHand(m.ips...)
	})},
	{name: "duplicates", shape: ownNetwork, play: onHolder(func(m *machine) {
		m.mustRequest(fsm.RequestPause, nil)
		m.lb(2).addByHand(m.ips...)
	})},
	{name: "spread-healthy", shape: spreadOverThree, play: onHolder(func(*machine) {})},
	{name: "spread-paused", shape: spreadOverThree, play: onHolder(func(m *machine) {
		m.mustRequest(fsm.RequestPause, nil)
		stopHAProxy(m)
	})},
	{name: "spread-transferred", shape: spreadOverThree, play: onHolder(func(m *machine) {
		for _, ip := range m.ips {
			m.must(m.sendRequest(fsm.Request{Kind: fsm.RequestTransfer, Target: "lb2", IP: ip}))
		}
	})},
}

// giveToStranger moves the last count addresses to a machine outside the site, and waits until the leader has noticed.
func (s *site) giveToStranger(count int) {
	s.changeAndPropagate(func() {
		for _, ip := range s.ips[len(s.ips)-count:] {
			s.redirect(ip, nil)
		}
	})
	s.advance(time.Minute)
}

// stopHolderBriefly returns while the addresses are on their way from a holder whose HAProxy has stopped.
func stopHolderBriefly(s *site) *machine {
	stopHAProxy(s.lb(1))
	s.advance(3 * time.Second)
	return s.lb(2)
}

// screens has what people read, by the name of the output.
type screens map[string]string

// readScreens plays a situation with this number of addresses. It leaves out the history.
func readScreens(t *testing.T, each situation, addresses int) screens {
	t.Helper()
	layout := each.shape
	layout.addresses = max(layout.addresses, addresses)
	if layout.provider == "" {
		layout.provider = hetzner // A droplet can have only one address.
	}
	var status view.Status
	withSite(t, layout, func(s *site) { status = each.play(s).readStatus() })
	status.LastTransition = nil
	var whole, check strings.Builder
	output.Status(&whole, status)
	output.Check(&check, status)
	page := httptest.NewRecorder()
	httpapi.PublicHandler(fixedViewer{status: status}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
	return screens{"status": whole.String(), "check": check.String(), "page": page.Body.String()}
}

// fixedViewer is a daemon with one status, and without a history.
type fixedViewer struct {
	httpapi.Viewer
	status view.Status
}

func (v fixedViewer) Status(context.Context) view.Diagnosis               { return v.View() }
func (v fixedViewer) View() view.Diagnosis                                { return view.Diagnosis{Status: v.status} }
func (v fixedViewer) Timeline(context.Context, view.Status) view.Timeline { return view.Timeline{} }
func (v fixedViewer) Alive() bool                                         { return true }

// TestScreensOfALargeSite plays a situation of each kind with so many addresses that a line for each would show.
func TestScreensOfALargeSite(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	compareScreens(t, 16, "healthy", "stranger", "stranger-has-some", "moving", "paused", "drained", "transferred",
		"failback-delayed", "servers-down-everywhere", "token-revoked", "api-reads-fail", "two-machines-lost",
		"duplicates", "added-by-hand", "layer2-clients-missing", "inside-switch-off",
		"spread-healthy", "spread-paused", "spread-transferred")
}

// TestScreensOfTheLargestSite plays the situations on an own network, whose simulation is quick enough for that.
func TestScreensOfTheLargestSite(t *testing.T) {
	testutil.VerySlow(t)
	testutil.SlowWithRace(t)
	compareScreens(t, limits.MaxFloatingIPs, "layer2-paused", "layer2-no-majority", "duplicates", "added-by-hand")
}

// compareScreens compares the size of each output in the named situations with its size for one address.
func compareScreens(t *testing.T, addresses int, names ...string) {
	t.Helper()
	all := slices.Concat(situations, addressSituations)
	for _, name := range names {
		each := all[slices.IndexFunc(all, func(other situation) bool { return other.name == name })]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			small, large := readScreens(t, each, 1), readScreens(t, each, addresses)
			t.Log("\n" + large["status"])
			for kind, text := range large {
				maxLines, maxBytes := strings.Count(small[kind], "\n")+8, len(small[kind])+700
				if kind == "page" { // It has a folded list of the addresses.
					maxLines, maxBytes = maxLines+6, maxBytes+700+addresses*len("203.0.113.255 ")
				}
				if lines := strings.Count(text, "\n"); lines > maxLines || len(text) > maxBytes {
					const format = "%s: %d lines and %d bytes, want at most %d and %d"
					t.Errorf(format, kind, lines, len(text), maxLines, maxBytes)
				}
			}
		})
	}
}
