package test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// maxPage is what the status page may weigh, in bytes.
const maxPage = 60 << 10

// TestE2EStatusPage: in a real browser, whoever looks sees where the address is, also when that
// changes, when the daemon dies, on a phone, with a screen reader and without JavaScript.
//
// With BUOY_SCREENSHOTS set it takes the pictures for the documentation.
func TestE2EStatusPage(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	screenshots := os.Getenv("BUOY_SCREENSHOTS") != ""
	s := &story{T: t, w: newWorld(t, testutil.ReleaseBuoy(t), []int{110, 105, 100}, true)}
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")

	b, asked := newBrowser(t), s.w.Node("lb3")
	live := b.open("http://"+asked.HTTPAddress+"/", true)
	live.awaitTrue(headline("lb1"))
	spoken := live.spoken()
	for _, want := range []string{
		"heading 203.0.113.10 is on lb1", "table Members", "columnheader Priority", "rowheader lb1 leader", "cell MASTER", "region Faults and moves", "cell healthy",
	} {
		if !strings.Contains(spoken, "\n"+want) {
			t.Errorf("a screen reader does not say %q but\n%s", want, spoken)
		}
	}
	if size := live.eval("performance.getEntriesByType('navigation')[0].transferSize").(float64); size > maxPage || size == 0 {
		t.Errorf("the page takes %v bytes", size)
	}
	clients, stopClients := context.WithCancel(t.Context())
	defer stopClients()
	go s.w.NewClient().Run(clients)
	live.awaitTrue(serviceRow("app", "serves serves serves"))
	plain := b.open("http://"+s.w.Node("lb2").HTTPAddress+"/", false)
	plain.awaitTrue(headline("lb1"))

	if screenshots {
		time.Sleep(85 * time.Second) // The pictures should have a timeline that is filled.
	}
	s.w.Node("lb1").HAProxy.Kill()
	live.awaitTrue(headline("lb2"))
	live.awaitTrue("document.querySelector('[role=status]').textContent.startsWith('warning: Clients are served by lb2')")
	live.awaitTrue("document.querySelector('h3').textContent.startsWith('lb1 → lb2')")
	live.awaitTrue(serviceRow("app", "serves cannot serves"))
	live.awaitTrue("document.querySelector('.fact').textContent === 'HAProxy is not running on lb1.'")
	live.awaitTrue("document.querySelector('code').textContent === 'sudo systemctl start haproxy'")
	if screenshots {
		time.Sleep(25 * time.Second)
		live.call("Page.reload", nil, nil)
		live.awaitTrue("document.readyState === 'complete' && document.querySelector('.lane .fault')?.getBBox().width > 50")
		takeScreenshot(s, live, "status-page.png", "light", "footer")
		takeScreenshot(s, live, "status-page-dark.png", "dark", "footer")
	}
	if len(b.complaints) > 0 {
		t.Fatalf("the browser complains:\n%s", strings.Join(b.complaints, "\n"))
	}
	live.resize(320)
	live.awaitTrue("document.documentElement.scrollWidth === 320")

	asked.KillDaemon()
	live.awaitTrue("document.querySelector('[role=alert]').checkVisibility()")
	// A last answer may still be on its way. So wait for the next request, which fails.
	live.eval(`const send = fetch
		window.fetch = (...request) => { window.hasAsked = true; return send(...request) }`)
	live.awaitTrue("window.hasAsked")
	// Only now does the page become that of another release. While the daemon runs, any news would make it load anew.
	live.eval("document.documentElement.dataset.release = 'the one before'; window.old = true")
	s.step("start the daemon again", stepTimeout, startDaemon("lb3"), "lb2")
	live.awaitTrue("!document.querySelector('[role=alert]').checkVisibility()")
	live.awaitTrue("!window.old") // it has loaded the page of the new release
	live.awaitTrue("document.title.startsWith('warning: Clients are served by lb2')")
	plain.awaitTrue(headline("lb2")) // it has loaded anew by itself
	if screenshots {
		lb1 := s.w.Node("lb1")
		s.must(lb1.StartHAProxy(t.Context()))
		live.awaitTrue(headline("lb1"))
		s.must(lb1.StartBridge(t.Context()))
		lb1.HAProxy.Kill()
		live.awaitTrue("document.querySelector('.headline').textContent.includes('The bridge relays')")
		takeScreenshot(s, live, "status-page-bridge.png", "light", "[data-key=members] ~ *, footer")
	}
}

// headline is true on a page that says that the named node holds the address.
func headline(holder string) string {
	return "document.querySelector('.headline').textContent.includes('" + sandbox.Address.String() + " is on " + holder + "')"
}

// serviceRow is true on a page whose table of backends has these cells for the named backend.
func serviceRow(backend, cells string) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.service [data-key=%q] td')].map((td) => td.textContent).join(' ') === %q`, backend, cells)
}

// takeScreenshot writes a picture to docs/. It shows the sandbox under the names of the documentation, and leaves out
// the parts that match the selector omitted.
func takeScreenshot(s *story, p *tab, file, scheme, omitted string) {
	words := []string{"<b>sandbox</b>", "<b>web</b>", ">dev<", ">0.1.0<"}
	for i, n := range s.w.Nodes() {
		host, _, _ := strings.Cut(n.Address, ":")
		words = append(words, host, fmt.Sprintf("10.114.0.%d", i+2), n.Dir+"/haproxy.sock", "/run/haproxy/admin.sock")
	}
	html := strings.NewReplacer(words...).Replace(p.eval("document.documentElement.innerHTML").(string))
	quoted, err := json.Marshal(regexp.MustCompile(`>port \d+<`).ReplaceAllString(html, ">port 80<"))
	s.must(err)
	still := p.open("data:text/html,<!doctype html><html class=scripted>", true) // The live page would change meanwhile.
	still.eval("document.documentElement.innerHTML = " + string(quoted))
	still.eval(fmt.Sprintf("document.querySelectorAll(%q).forEach((part) => part.remove())", omitted))
	still.resize(900)
	s.must(os.WriteFile("../docs/"+file, still.screenshot(scheme), 0o644))
	still.call("Page.close", nil, nil)
}
