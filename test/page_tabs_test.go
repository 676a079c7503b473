package test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/releases"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The manual promises these times. Only TestFiguresStatusPage fails if the page takes longer.
const (
	changeShownWithin = 3 * time.Second
	greyWithin        = 5 * time.Second
)

// iconColour is the colour of the tab's icon, as the browser would draw it: green, yellow, red or grey.
const iconColour = `(() => {
	const svg = decodeURIComponent(document.querySelector('link[rel=icon]').href)
	const [red, green, blue] = svg.match(/fill='#(..)(..)(..)'/).slice(1).map((hex) => parseInt(hex, 16))
	if (Math.max(red, green, blue) - Math.min(red, green, blue) < 32) return 'grey'
	return green > red ? 'green' : green > 2 * blue ? 'yellow' : 'red'
})()`

// These expressions look at both the page and its icon. A page that isServed may have a warning about a busy machine.
const (
	showsNotice = "document.querySelector('[role=alert]').checkVisibility()"
	isServed    = "!" + showsNotice + " && ['green', 'yellow'].includes(" + iconColour + ")"
	isRed       = "!" + showsNotice + " && !!document.querySelector('.verdict.degraded') && " + iconColour + " === 'red'"
	isGrey      = showsNotice + " && !!document.querySelector('.verdict.idle') && " + iconColour + " === 'grey'"
)

// pageStory is a cluster of three real daemons in which lb1 has the address, and a browser.
type pageStory struct {
	*story
	browser *browser
	isTimed bool // a page that misses a promised time fails the test
}

// newPageStory forms the cluster, with the given profile of raft's timers.
func newPageStory(t *testing.T, timing string) *pageStory {
	s := &story{T: t, w: newWorld(t, testutil.ReleaseBuoy(t), []int{110, 105, 100}, true)}
	for _, n := range s.w.Nodes() {
		settings := n.Settings
		settings.Timing = timing
		s.must(n.WriteConfig(settings))
	}
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	return &pageStory{story: s, browser: newBrowser(t)}
}

// openPage opens the page of the named member, and waits until it shows that clients are served.
func (s *pageStory) openPage(member string) *tab {
	s.Helper()
	page := s.browser.open("http://"+s.w.Node(member).HTTPAddress+"/", true)
	page.awaitTrue(isServed)
	return page
}

// expectAfter causes a fault, and waits until expression is true in all tabs. It logs how long the last tab took.
func (s *pageStory) expectAfter(what string, fault func(), promised time.Duration, expression string, tabs ...*tab) {
	s.Helper()
	for _, page := range tabs { // Each tab notes the time itself, because asking many tabs in turn takes long.
		page.eval(fmt.Sprintf(`window.seenAt = 0; window.watcher?.disconnect()
			window.watcher = new MutationObserver(() => seenAt ||= (%s) ? Date.now() : 0)
			watcher.observe(document, {subtree: true, attributes: true, childList: true})`, expression))
	}
	began := time.Now()
	fault()
	var took time.Duration
	for _, page := range tabs {
		page.awaitTrue("seenAt > 0")
		took = max(took, time.UnixMilli(int64(page.eval("seenAt").(float64))).Sub(began))
	}
	s.Logf("%s: shown after %v", what, took.Round(10*time.Millisecond))
	if s.isTimed && took > promised {
		s.Errorf("%s: the manual promises %v", what, promised)
	}
}

func (s *pageStory) killAllHAProxies() {
	for _, n := range s.w.Nodes() {
		n.HAProxy.Kill()
	}
}

func (s *pageStory) startAllHAProxies() {
	for _, n := range s.w.Nodes() {
		s.must(n.StartHAProxy(s.Context()))
	}
}

// runBuoy returns the output of a command on the named member.
func (s *pageStory) runBuoy(member string, args ...string) string {
	s.Helper()
	out, err := s.w.Node(member).Buoy(s.Context(), args...)
	s.must(err)
	return out
}

// TestE2EStatusPageInManyTabs opens more tabs than the browser has connections to one daemon.
func TestE2EStatusPageInManyTabs(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	tabs := s.openTabs(7)
	shown := tabs[len(tabs)-1]
	shown.call("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Pacific/Chatham"}, nil)
	s.playFaultsInTabs(tabs)

	// The notice has the daemon's time, wherever the browser is, and stays in view.
	since := shown.eval("document.querySelector('[role=alert] b').textContent").(string)
	local, hasZone := strings.CutSuffix(since, time.Now().Format(" MST"))
	at, err := time.ParseInLocation(time.DateTime, local, time.Local)
	if err != nil || !hasZone || time.Since(at).Abs() > 10*time.Minute {
		t.Errorf("the notice has the time %q: %v", since, err)
	}
	shown.resize(360)
	shown.eval("scrollTo(0, document.body.scrollHeight)")
	shown.awaitTrue("scrollY > 300 && document.querySelector('[role=alert]').getBoundingClientRect().top >= 0")
}

// TestFiguresStatusPage measures how soon the last of 32 tabs shows a fault. All but one of them are hidden.
func TestFiguresStatusPage(t *testing.T) {
	testutil.Measurement(t)
	t.Run("faults", func(t *testing.T) {
		s := newPageStory(t, "wan")
		s.isTimed = true
		s.playFaultsInTabs(s.openTabs(32))
	})
	t.Run("no quorum", func(t *testing.T) {
		s := newPageStory(t, "lan")
		s.isTimed = true
		s.playLossOfQuorum(s.openTabs(32))
	})
}

// openTabs opens lb3's page count times. It returns when the browser has all but stopped the timers of the first tab,
// as it does in a tab that has been hidden for some minutes, and that tab keeps asking its daemon all the same.
func (s *pageStory) openTabs(count int) (tabs []*tab) {
	s.Helper()
	for range count {
		tabs = append(tabs, s.openPage("lb3"))
	}
	tabs[0].eval(`{
		const send = fetch
		window.fetch = (...request) => { window.requests++; return send(...request) }
		const fire = () => { window.firedAt = Date.now(); window.requests = 0 }
		fire()
		setInterval(fire, 50)
	}`)
	tabs[0].awaitTrue("document.hidden && Date.now() - firedAt > 3000 && requests >= 3")
	return tabs
}

// playFaultsInTabs lets lb3's daemon freeze, the site fail, and that daemon die. The first tab is a hidden one.
func (s *pageStory) playFaultsInTabs(tabs []*tab) {
	daemon := s.w.Node("lb3").Daemon
	freeze, thaw := func() { daemon.Signal(syscall.SIGSTOP) }, func() { daemon.Signal(syscall.SIGCONT) }
	s.expectAfter("the daemon freezes", freeze, greyWithin, isGrey, tabs...)
	s.expectAfter("the daemon thaws", thaw, changeShownWithin, "!"+showsNotice, tabs...)
	s.expectAfter("HAProxy dies everywhere", s.killAllHAProxies, changeShownWithin, isRed, tabs...)
	s.startAllHAProxies()
	for _, page := range tabs {
		page.awaitTrue(isServed)
	}
	s.expectAfter("the daemon dies", s.w.Node("lb3").KillDaemon, greyWithin, isGrey, tabs...)
}

// TestE2EStatusPageBehindProxy: the page survives a restart of its daemon and a login page, without a reload.
func TestE2EStatusPageBehindProxy(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	var wantsLogin atomic.Bool
	var failures atomic.Int32
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.w.Node("lb3").HTTPAddress})
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		failures.Add(1)
		http.Error(w, "Bad Gateway", http.StatusBadGateway)
	}
	proxy := httptest.NewServer(http.StripPrefix("/buoy", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = clock.Sleep(r.Context(), 600*time.Millisecond) // A request that has ended fails below.
		if wantsLogin.Load() {
			fmt.Fprint(w, "<!doctype html><title>Log in</title><main>Log in</main>")
			return
		}
		forward.ServeHTTP(w, r)
	})))
	t.Cleanup(func() { stopServing(proxy) })
	page := s.browser.open(proxy.URL+"/buoy/", true)
	page.awaitTrue(isServed)
	page.eval("window.isSamePage = true")

	stop := func() { s.must(s.w.Node("lb3").Daemon.Stop(t.Context())) }
	s.expectAfter("the daemon stops", stop, greyWithin, isGrey, page)
	testutil.Eventually(t, "the page to try again", func() bool { return failures.Load() > 1 })
	s.must(s.w.Node("lb3").StartDaemon(t.Context()))
	page.awaitTrue(isServed)
	s.expectAfter("the session expires", func() { wantsLogin.Store(true) }, greyWithin, isGrey, page)
	wantsLogin.Store(false)
	page.awaitTrue(isServed + " && window.isSamePage")
}

// TestE2EStatusPageOfPreviousRelease: a page that is open during an upgrade becomes the page of the new release.
func TestE2EStatusPageOfPreviousRelease(t *testing.T) {
	testutil.VerySlow(t)
	t.Parallel() // It mostly waits.
	previous := filepath.Join(t.TempDir(), "buoy")
	if err := releases.Build(t.Context(), "..", releases.Newest, previous); err != nil {
		t.Fatal(err)
	}
	s := &pageStory{story: &story{T: t, w: newWorld(t, previous, []int{100}, true)}, browser: newBrowser(t)}
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	page, node := s.openPage("lb1"), s.w.Node("lb1")
	s.must(node.Daemon.Stop(t.Context()))
	node.Binary = testutil.ReleaseBuoy(t)
	s.must(node.StartDaemon(t.Context()))
	page.awaitTrue(fmt.Sprintf("document.documentElement.dataset.release === %q && %s", testutil.Version, isServed))
}
