package viewtest

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// addressFault gives the address with the index i a fault.
type addressFault func(s *diagnosis.Facts, i int, ip *view.Address)

var addressFaults = map[string]addressFault{
	"healthy":  func(*diagnosis.Facts, int, *view.Address) {},
	"stranger": func(_ *diagnosis.Facts, _ int, ip *view.Address) { giveToStranger(ip, "999") },
	"strangers": func(_ *diagnosis.Facts, i int, ip *view.Address) {
		giveToStranger(ip, fmt.Sprintf("02:00:00:00:01:%02x", i))
	},
	"stranger has some": func(s *diagnosis.Facts, i int, ip *view.Address) {
		if i >= len(s.Addresses)*7/8 {
			giveToStranger(ip, "999")
		}
	},
	"slow move": func(s *diagnosis.Facts, i int, ip *view.Address) {
		ip.State = view.AddressClaiming
		ip.Moving = &view.Moving{To: "lb2", Since: s.Time.Add(-time.Duration(100+i) * time.Second)}
	},
	"program fails": func(s *diagnosis.Facts, i int, ip *view.Address) {
		failRequests(s, ip, fmt.Sprintf("exit status 1; it said: request %d: no route to %s", 7000+i, ip.IP))
	},
	"program fails in an outage": func(s *diagnosis.Facts, _ int, ip *view.Address) {
		stopHAProxy(s, 0)
		failRequests(s, ip, "exit status 1; it said: no route to "+ip.IP.String())
	},
	"all stopped": func(s *diagnosis.Facts, _ int, _ *view.Address) {
		stopHAProxy(s, 0, 1, 2)
		s.Successors = nil
	},
	"cut off": func(_ *diagnosis.Facts, _ int, ip *view.Address) { ip.CutOff = "no answer at port 443" },
	"duplicates": func(_ *diagnosis.Facts, _ int, ip *view.Address) {
		ip.SeenOn = []string{"lb1", "lb2"}
	},
	"contested": func(s *diagnosis.Facts, i int, ip *view.Address) {
		facts := s.EditAddress(ip.IP)
		facts.ExternalChanges, facts.ClaimAfter = 3+i%5, s.Time.Add(time.Duration(i)*time.Second)
	},
	"clients missing": func(_ *diagnosis.Facts, _ int, ip *view.Address) {
		ip.MissingClients = &view.MissingClients{SeenBy: "lb2"}
	},
	"drained": func(s *diagnosis.Facts, _ int, _ *view.Address) {
		s.Members[0].State, s.Members[0].Drain, s.Successors = view.StateDrained, &view.Drain{Since: s.Time}, nil
	},
	"waits": func(s *diagnosis.Facts, i int, ip *view.Address) {
		until := s.Time.Add(time.Duration(i) * time.Second)
		ip.Wait = &view.Wait{Code: fsm.ReasonDelayed, Reason: "it is too early", Member: "lb2", Until: &until}
	},
	"spread and pinned": func(s *diagnosis.Facts, i int, ip *view.Address) {
		s.Spread, ip.Holder = true, s.Members[i%3].ID
		if ip.Holder == "lb1" {
			ip.Pinned = &view.Pin{Since: *ip.Since, Instead: "lb2"}
		}
	},
	"no leader": func(s *diagnosis.Facts, _ int, ip *view.Address) {
		loseMajority(s)
		s.AddableIPs[ip.IP], ip.State, ip.VerifiedAt = "eth0", view.AddressUnverified, nil
	},
}

func giveToStranger(ip *view.Address, instance string) {
	ip.Holder, ip.Instance, ip.State, ip.Since = "", instance, view.AddressLost, nil
}

func failRequests(s *diagnosis.Facts, ip *view.Address, text string) {
	facts := s.EditAddress(ip.IP)
	facts.Error, facts.ErrorCause = text, view.ErrorCause{Key: view.CauseOtherError, Text: text}
	ip.State = view.AddressUnverified
}

// LargeSites returns sample statuses of a site on an own network, by the name of their fault. Every fourth address is
// an IPv6 address, and no two addresses have the same times.
func LargeSites(now time.Time, addresses int) map[string]*diagnosis.Facts {
	sites := map[string]*diagnosis.Facts{}
	for name, addFault := range addressFaults {
		s := newHealthyStatus(now, "layer2")
		s.AddableIPs = map[netip.Addr]string{}
		lastIPv4, lastIPv6 := s.Addresses[0].IP, netip.MustParseAddr("2001:db8::")
		for i := 1; i < addresses; i++ {
			next := s.Addresses[i-1]
			next.VerifiedAt, next.Since = new(next.VerifiedAt.Add(-time.Second/20)), new(next.Since.Add(time.Second))
			last := &lastIPv4
			if i%4 == 3 {
				last = &lastIPv6
			}
			*last = last.Next()
			next.IP = *last
			s.Addresses = append(s.Addresses, next)
		}
		for i := range s.Addresses {
			addFault(s, i, &s.Addresses[i])
		}
		s.Complete()
		sites[name] = s
	}
	return sites
}
