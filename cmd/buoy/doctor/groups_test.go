package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// listLines returns what people read of the findings about the probes and the cluster.
func listLines(s view.Status) (lines []string) {
	d := &doctor{Config: &config.Config{}, healthResults: func() checkResults { return checkResults{} }}
	for i := range s.Members {
		s.Members[i].WatchesOutside = true
	}
	all := slices.Concat(examineProbes(s), d.examineCluster(s, nil, nil))
	SortByHarm(all)
	for _, f := range ListForPeople(all, s.ListIPs(), s) {
		remedy := view.AbbreviateCommand(f.Remedy) // as the command prints it
		lines = append(lines, strings.Join([]string{string(f.State), f.Fact(), remedy, f.Details}, " | "))
	}
	return lines
}

func TestLargestSiteHasTheFindingsOfOneAddress(t *testing.T) {
	now := time.Now()
	small := viewtest.LargeSites(now, 1)
	for name, s := range viewtest.LargeSites(now, limits.MaxFloatingIPs) {
		one, all := listLines(small[name].Status), listLines(s.Status)
		text := strings.Join(all, "\n")
		t.Log(name, "\n"+text)
		if len(all) > len(one)+1 || len(text) > len(strings.Join(one, "\n"))+600 {
			t.Errorf("%s: with one address %q, with all:\n%s", name, one, text)
		}
	}
}

func TestFindingsForEachPortStayApart(t *testing.T) {
	ips := viewtest.LargeSites(time.Now(), 9)["healthy"].ListIPs()
	var all []Finding
	for _, ip := range ips {
		for _, port := range []string{"80", "443", "8080", "8443"} {
			all = append(all, newProblem("arrival", "bind "+ip.String(), "port %s is shut for %s", port, ip).about(ip))
		}
	}
	shown := ListForPeople(all, ips, view.Status{})
	const remedy = "bind 203.0.113.10. Do the same for the other addresses: " +
		"203.0.113.11 to 203.0.113.16, 2001:db8::1 and 2001:db8::2"
	if len(shown) != 4 || shown[1].Remedy != remedy ||
		shown[1].Fact() != "port 443 is shut for 203.0.113.10 (and 8 other addresses)" {
		t.Errorf("%+v", shown)
	}
}

func TestLongListsShowOnlyTheirDifference(t *testing.T) {
	ips := viewtest.LargeSites(time.Now(), 9)["healthy"].ListIPs()
	theirs, ours, isEqual := compareFloatingIPs(ips, ips[1:])
	if theirs != "9 with [203.0.113.10]" || ours != "8" || isEqual {
		t.Errorf("%s there, %s here", theirs, ours)
	}
}
