package test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// These expressions say what a reader sees, whichever of the script and the style sheet has caused it.
const (
	hasColours    = "getComputedStyle(document.querySelector('main')).filter === 'none'"
	showsVerdict  = "document.querySelector('.verdict').checkVisibility()"
	saysUnknown   = `getComputedStyle(document.querySelector('.headline'), '::before').display !== 'none'`
	blamesScript  = "document.body.innerText.includes('its script cannot run')"
	looksCurrent  = hasColours + " && " + showsVerdict + " && !(" + saysUnknown + ") && !" + blamesScript
	looksOutdated = "!(" + hasColours + ") && !" + showsVerdict + " && " + saysUnknown + " && " + blamesScript
)

// openBehindPolicy opens lb3's page through a proxy that adds a Content-Security-Policy.
func (s *pageStory) openBehindPolicy(policy string, scripts bool) *tab {
	s.Helper()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.w.Node("lb3").HTTPAddress})
	forward.ModifyResponse = func(answer *http.Response) error {
		answer.Header.Add("Content-Security-Policy", policy)
		return nil
	}
	proxy := httptest.NewServer(forward)
	s.Cleanup(func() { stopServing(proxy) })
	return s.browser.open(proxy.URL, scripts)
}

// TestE2EStatusPageBehindPolicy: whatever a proxy's policy blocks, the page either updates itself or says that it does
// not.
func TestE2EStatusPageBehindPolicy(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	const hasGreyIcon = iconColour + " === 'grey'"
	// Only a page that has asked its daemon has a later time in its notice than the one that it was sent with.
	awaitUpdate := func(page *tab) {
		const lastAnswer = "document.querySelector('#lost b').textContent"
		page.eval("window.sentAt = " + lastAnswer)
		page.awaitTrue(lastAnswer + " !== sentAt && " + isServed + " && !" + blamesScript)
	}

	page := s.openBehindPolicy("default-src 'self'; style-src 'unsafe-inline'; img-src data:; worker-src blob:", true)
	page.awaitTrue(looksOutdated + " && " + hasGreyIcon)
	takePictures(page, "script blocked")

	page = s.openBehindPolicy("default-src 'self'", true)
	page.awaitTrue(blamesScript + " && " + hasGreyIcon)
	takePictures(page, "script and style blocked")

	s.openBehindPolicy("connect-src 'none'", true).awaitTrue(isGrey)
	awaitUpdate(s.openBehindPolicy("style-src 'none'", true))
	awaitUpdate(s.openBehindPolicy("worker-src 'none'", true))

	// In this tab the worker throws. The tab also notes how the page looks as soon as it has a headline.
	page = s.openPage("lb3")
	page.call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `
		window.Worker = function () { throw new DOMException('refused', 'SecurityError') }
		new MutationObserver(() => {
			if (document.querySelector('.verdict')) window.wasCurrentAtOnce ??= ` + looksCurrent + `
		}).observe(document, {subtree: true, childList: true})`}, nil)
	page.call("Page.reload", nil, nil)
	page.awaitTrue("window.wasCurrentAtOnce && document.readyState === 'complete'")
	awaitUpdate(page)

	// Without JavaScript, the page has its colours while a reload is due. A sandbox forbids that reload too.
	s.browser.open("http://"+s.w.Node("lb3").HTTPAddress+"/", false).awaitTrue(looksCurrent)
	page = s.openBehindPolicy("sandbox", false)
	page.awaitTrue(looksOutdated)
}
