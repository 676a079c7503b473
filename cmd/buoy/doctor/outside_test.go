package doctor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestDoctorSaysWhichProbesWork(t *testing.T) {
	now := time.Now()
	for want, change := range map[string]func(*view.Status){
		"ok probes of 203.0.113.10 work: members reach the address": func(s *view.Status) {
			s.Addresses[0].WorkingProbes = []fsm.ProbeKind{fsm.ProbeFloatingIP}
		},
		"ok probes of 203.0.113.10 work: members reach the holder's own": func(s *view.Status) {
			s.Pair, s.Addresses[0].WorkingProbes = true, []fsm.ProbeKind{fsm.ProbePublicAddress}
		},
		"warning the standby does not reach 203.0.113.10 from outside … let 192.0.2.1, 192.0.2.2 connect": func(s *view.Status) {
			s.Pair, s.Addresses[0].WorkingProbes = true, []fsm.ProbeKind{fsm.ProbeAPIFromFloatingIP}
		},
		"skipped the probes of 203.0.113.10 have not begun":              func(s *view.Status) { s.Addresses[0].Since = &now },
		"warning buoy is blind … let 192.0.2.1, 192.0.2.2 connect":       func(*view.Status) {},
		"warning the address does not move … because lb2 does not watch": func(s *view.Status) { s.Members[1].WatchesOutside = false },
	} {
		s := view.Status{Time: now, Addresses: []view.Address{{IP: netip.MustParseAddr("203.0.113.10"), Since: new(now.Add(-time.Hour))}}}
		for i := range byte(2) {
			s.Members = append(s.Members, view.Member{
				ID: fmt.Sprint("lb", i+1), Eligible: true, WatchesOutside: true, PublicAddresses: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, i + 1})},
			})
		}
		change(&s)
		found := examineProbes(s)
		if len(found) != 1 {
			t.Errorf("%s: got %+v", want, found)
			continue
		}
		begin, later, _ := strings.Cut(want, " … ")
		if got := fmt.Sprint(found[0].State, " ", found[0].Found, " ", found[0].Remedy); !strings.HasPrefix(got, begin) || !strings.Contains(got, later) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
