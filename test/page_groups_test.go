package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EStatusPageOfTheLargestSite: in each fault the page is short, has each address once in a fold, and fits a phone
// even if the folds are open.
func TestE2EStatusPageOfTheLargestSite(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	sites := viewtest.LargeSites(time.Now(), limits.MaxFloatingIPs)
	shown, server := servePage(t, sites["healthy"].Clone())
	live := newBrowser(t).open(server.URL, true)
	const folds = "[...document.querySelectorAll('details.addresses')]"
	for name, s := range sites {
		s.Next = &view.Successor{ID: name + "."} // tells the test when the page has this status
		shown.Store(s)
		live.awaitTrue(fmt.Sprintf("document.querySelector('dd').textContent.startsWith('%s.')", name))
		live.awaitTrue("document.querySelectorAll('.headline li, .address').length <= 4")
		const listed = folds + `.flatMap((fold) => fold.lastElementChild.textContent.match(/\S+/g))`
		live.awaitTrue(fmt.Sprintf("%s.length === %d", listed, limits.MaxFloatingIPs))
		takePictures(live, "large "+name)
		live.resize(360)
		live.eval(folds + ".forEach((fold) => fold.open = true)")
		live.awaitTrue("[document.documentElement, document.querySelector('.headline')]" +
			".every((e) => e.scrollWidth <= e.clientWidth)")
		live.eval(folds + ".forEach((fold) => fold.open = false)")
	}
}
