package output

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// printSent returns the status and --check for s, as a command gets it from the daemon.
func printSent(t *testing.T, s view.Status) string {
	t.Helper()
	var sent view.Status
	encoded, err := json.Marshal(s)
	if err == nil {
		err = json.Unmarshal(encoded, &sent)
	}
	if err != nil {
		t.Fatal(err)
	}
	var text, direct strings.Builder
	Status(&text, sent)
	Check(&text, sent)
	Status(&direct, s)
	Check(&direct, s)
	if text.String() != direct.String() {
		t.Errorf("from JSON:\n%s\nin the process:\n%s", &text, &direct)
	}
	return text.String()
}

func TestLargestSiteFitsTheScreenOfOneAddress(t *testing.T) {
	now := time.Now()
	small := viewtest.LargeSites(now, 1)
	for name, s := range viewtest.LargeSites(now, limits.MaxFloatingIPs) {
		one, all := printSent(t, small[name].Status), printSent(t, s.Status)
		t.Log(name, "\n"+all)
		if strings.Count(all, "\n") > strings.Count(one, "\n")+8 || len(all) > len(one)+1000 {
			t.Errorf("%s: with one address:\n%s\nwith all:\n%s", name, one, all)
		}
	}
}

func TestSmallSiteHasALineForEachAddress(t *testing.T) {
	for name, s := range viewtest.LargeSites(time.Now(), view.MaxNamedAddresses) {
		text := printSent(t, s.Status)
		if strings.Count(text, "\naddress ") != view.MaxNamedAddresses || strings.Contains(text, "(and ") {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func TestExceptionsComeFirst(t *testing.T) {
	s := viewtest.LargeSites(time.Now(), limits.MaxFloatingIPs)["stranger has some"]
	s.Addresses[100].Holder = "lb2"
	const want = `
address 203.0.113.178 (and 31 other addresses) -> instance 999 (not a member), lost, verified 24s ago
        These are 203.0.113.178 to 203.0.113.201 and 2001:db8::39 to 2001:db8::40.
address 203.0.113.85 -> lb2 (instance 1001), claimed, verified 17s ago, held since `
	text := printSent(t, s.Status)
	_, rest, found := strings.Cut(text, want)
	if !found || !strings.Contains(rest, "\naddress 203.0.113.10 (and 222 other addresses) -> lb1 ") {
		t.Error(text)
	}
}
