package test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EStatusPageWords: the page and the commands say how to end a drain, from which machine the address was claimed
// back, and who has it without a quorum.
func TestE2EStatusPageWords(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	page := s.openPage("lb1")

	const undrain = "sudo buoy undrain lb2"
	offersUndrain := fmt.Sprintf("[...document.querySelectorAll('code')].some((c) => c.textContent === %q)", undrain)
	s.runBuoy("lb1", "drain", "lb2", "--for", "30m")
	page.awaitTrue(offersUndrain)
	takePictures(page, "drained")
	if status := s.runBuoy("lb3", "status"); !strings.Contains(status, undrain) {
		t.Errorf("the status does not say how to end the drain:\n%s", status)
	}
	s.runBuoy("lb1", strings.Fields(undrain)[2:]...)
	page.awaitTrue("!" + offersUndrain)

	s.must(s.w.MoveAddressAway())
	page.awaitTrue(`/^instance \d+ → lb1/.test(document.querySelector('h3').textContent)`)
	if history := s.runBuoy("lb1", "history"); !regexp.MustCompile(`instance \d+ +lb1`).MatchString(history) {
		t.Errorf("the history does not say that the address was on an instance:\n%s", history)
	}

	s.w.Node("lb2").KillDaemon()
	s.w.Node("lb3").KillDaemon()
	const state = "holder, no leader"
	page.awaitTrue(fmt.Sprintf("document.querySelector('[data-key=lb1] .state').textContent === %q", state))
	takePictures(page, "holder without a quorum")
	if status, _ := s.w.Node("lb1").Buoy(t.Context(), "status"); !strings.Contains(status, state) { // It exits with 1.
		t.Errorf("the status does not name the holder:\n%s", status)
	}
}

// recordPages makes a page keep the colour of its icon and its text after each change, in the array shown.
const recordPages = `window.shown = []
	new MutationObserver(() => shown.push({
		icon: ` + iconColour + `, isGreen: !!document.querySelector('.headline.ok, .verdict.ok, .address.ok'),
		text: document.querySelector('.headline').textContent,
	})).observe(document, {subtree: true, attributes: true, childList: true, characterData: true})`

// listRedEvents is the text of each event that has affected clients, a line each.
const listRedEvents = `[...document.querySelectorAll('.events li:has(.degraded)')]
	.map((row) => row.innerText.replace(/\s+/g, ' ')).join('\n')`

var lengthOfTime = regexp.MustCompile(`\b(\d+m)?[\d.]+m?s\b`)

// awaitRedEvents waits until no fault lasts any more, and returns the rows of the events that have affected clients.
func (s *pageStory) awaitRedEvents(page *tab) []string {
	s.Helper()
	page.awaitTrue(listRedEvents + " !== '' && !document.querySelector('.ongoing')")
	rows := page.eval(listRedEvents).(string)
	s.Log(rows)
	return strings.Split(rows, "\n")
}

// TestE2EStatusPageWithoutQuorum freezes the holder and another member for 12 s.
func TestE2EStatusPageWithoutQuorum(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "lan")
	s.playLossOfQuorum([]*tab{s.openPage("lb3")})
}

// playLossOfQuorum checks that lb3's page is not green while it has doubts, and lists the whole outage afterwards.
func (s *pageStory) playLossOfQuorum(tabs []*tab) {
	for _, page := range tabs {
		page.eval(recordPages)
	}
	page := tabs[0]
	var frozenAt time.Time
	freeze := func() {
		s.w.Node("lb1").Freeze()
		s.w.Node("lb2").Freeze()
		frozenAt = time.Now()
	}
	s.expectAfter("two members freeze", freeze, changeShownWithin, iconColour+" !== 'green'", tabs...)
	page.awaitTrue(isRed + " && !!document.querySelector('.events li:has(.degraded) .ongoing')")
	time.Sleep(time.Until(frozenAt.Add(12 * time.Second))) // This is the length of the fault.
	lasted := time.Since(frozenAt)
	s.w.Node("lb1").Thaw()
	s.w.Node("lb2").Thaw()

	// The last heartbeat before the freeze and the election after it can only make the outage longer.
	isWhole := func(row string) bool {
		length, _ := time.ParseDuration(lengthOfTime.FindString(row))
		return length > lasted-time.Second
	}
	if rows := s.awaitRedEvents(page); !slices.ContainsFunc(rows, isWhole) {
		s.Errorf("an outage of %v is listed as %q", lasted, rows)
	}
	const wronglyGreen = "shown.find((p) => (p.isGreen || p.icon === 'green') && p.text.includes('not be served'))"
	if wrong := page.eval(wronglyGreen); wrong != nil {
		s.Errorf("the page was green beside a doubt: %v", wrong)
	}
	wasGrey := func(page *tab) bool { return page.eval("shown.some((p) => p.icon === 'grey')") != false }
	if s.isTimed && slices.ContainsFunc(tabs, wasGrey) {
		s.Error("the page of a living daemon was grey")
	}
}

// TestE2EStatusPageWithBridge kills all HAProxies, so that the bridges have no target, and starts them again.
func TestE2EStatusPageWithBridge(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	for _, n := range s.w.Nodes() {
		err := n.StartBridge(t.Context())
		if refusal, ok := errors.AsType[*sandbox.NoBridgeError](err); ok && refusal.LacksCapabilities() {
			t.Skip(err)
		}
		s.must(err)
	}
	page := s.openPage("lb3")
	page.eval(recordPages)
	lacksName := regexp.MustCompile(`(?m)served by *\.?$|clients to *\.`)
	awaitHolder := func(what string, isReached func(view.Member) bool) {
		testutil.Eventually(t, what, func() bool {
			status, err := s.w.Node("lb3").Status(t.Context())
			if summary := status.Summarize(); lacksName.MatchString(summary) {
				t.Fatalf("the status lacks a name: %s", summary)
			}
			holder, _ := status.Member(s.w.Holder())
			return err == nil && isReached(holder)
		})
	}
	s.w.Node("lb1").HAProxy.Kill()
	awaitHolder("the bridge, or a move", func(holder view.Member) bool {
		return holder.Bridge != nil || holder.ID != "lb1"
	})
	s.killAllHAProxies()
	page.awaitTrue(isRed)
	time.Sleep(4 * time.Second) // This is the length of the fault.
	s.must(s.w.Node(s.w.Holder()).StartHAProxy(t.Context()))
	awaitHolder("the holder to serve", func(holder view.Member) bool { return holder.Eligible && holder.Bridge == nil })
	s.startAllHAProxies()

	for _, row := range s.awaitRedEvents(page) {
		// If the checks take longer than the outage did, the row is a fault, and says which length is the fault's.
		if len(lengthOfTime.FindAllString(row, -1)) != 1 && !strings.Contains(row, "fault: ") {
			t.Errorf("the outage has not one length: %s", row)
		}
	}
	if text := page.eval("shown.map((p) => p.text).join()").(string); lacksName.MatchString(text) {
		t.Errorf("the page has lacked a name:\n%s", text)
	}
}
