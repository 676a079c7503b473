package diagnosis_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestStatusOffersToAddTheAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		ips    string
		change func(*diagnosis.Facts)
		want   string // "" if there must be no offer
	}{
		"IPv4": {ips: "192.0.2.1", want: "sudo ip address add 192.0.2.1/32 dev eth1"},
		"several": {
			ips: "192.0.2.1 2001:db8::1 192.0.2.2",
			want: "for ip in 192.0.2.1/32 192.0.2.2/32; do sudo ip address add $ip dev eth1; done; " +
				"sudo ip address add 2001:db8::1/128 dev eth1 preferred_lft 0",
		},
		"two interfaces": {
			ips: "192.0.2.1 10.0.1.1", change: func(s *diagnosis.Facts) { s.AddableIPs[s.Addresses[1].IP] = "eth2" },
			want: "sudo ip address add 192.0.2.1/32 dev eth1; sudo ip address add 10.0.1.1/32 dev eth2",
		},
		"one is kept": {
			ips: "192.0.2.1 192.0.2.2", change: func(s *diagnosis.Facts) { s.Addresses[0].Kept = true },
			want: "sudo ip address add 192.0.2.2/32 dev eth1",
		},
		"buoy would refuse it": {ips: "192.0.2.1", change: func(s *diagnosis.Facts) { s.AddableIPs = nil }},
		"lb1 has failed":       {ips: "192.0.2.1", change: func(s *diagnosis.Facts) { s.Members[0].State = view.StateFault }},
	} {
		f := withLostHolder(func(s *diagnosis.Facts) {
			s.Members[0].Provider, s.AddableIPs, s.Addresses = "layer2", map[netip.Addr]string{}, nil
			for ip := range strings.FieldsSeq(tc.ips) {
				s.Addresses = append(s.Addresses, view.Address{IP: netip.MustParseAddr(ip), Holder: "lb2"})
				s.AddableIPs[netip.MustParseAddr(ip)] = "eth1"
			}
			if tc.change != nil {
				tc.change(s)
			}
		}).Problems[0]
		hasCondition := strings.Contains(f.Remedy, "no other machine answers")
		if isOffered := tc.want != ""; slices.Contains(f.Commands, tc.want) != isOffered || hasCondition != isOffered {
			t.Errorf("%s: %s", name, f.Text)
		}
	}
}

func TestTwoMachinesHaveTheAddress(t *testing.T) {
	const mac = "02:00:00:00:00:09"
	for other, where := range map[string]string{"lb2": "lb2", mac: "the machine with the MAC address " + mac} {
		s := viewtest.Status(time.Now())
		s.Members[0].Provider, s.Addresses[0].SeenOn = "layer2", []string{"lb1", other}
		s.Complete()
		f := s.Problems[0]
		if f.Code != view.Duplicate || !strings.HasPrefix(f.Remedy, "remove it on "+where) || f.Command == "" {
			t.Errorf("%s: %+v", other, f)
		}
		if !strings.HasPrefix(s.Verdict(), "Clients may not be served") || s.IsSettled() {
			t.Errorf("%s: %s", other, s.Verdict())
		}
	}
}
