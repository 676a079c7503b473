package api

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestTimelineHasALaneForEachMember(t *testing.T) {
	now := time.Now()
	s := viewtest.Status(now)
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	p := page{snapshot: snapshot{Status: s, history: view.Timeline{
		Moves:  []view.Transition{{At: ago(50), IP: s.Addresses[0].IP, From: "lb1", To: "lb2"}},
		Faults: []view.Fault{{At: ago(100), Until: new(ago(100)), Member: "lb3"}, {At: ago(50), Member: "lb1", Outages: []view.Span{{At: ago(50), Until: ago(40)}}}},
	}}}
	var got []string
	for _, l := range p.Timeline().Lanes {
		for _, b := range slices.Concat(l.Held, l.Faults, l.Outages) {
			got = append(got, l.Name+" "+b.Left+" "+b.Width)
		}
	}
	if want := []string{"lb1 0.00% 52.38%", "lb1 52.38% 47.62%", "lb1 52.38% 9.52%", "lb2 52.38% 47.62%", "lb3 4.76% 1.20%"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
