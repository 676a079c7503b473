package layer2

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/test/testutil"
)

// insideName is the interface of the inside network, which has no router.
const insideName = "eth2"

var (
	inside4 = netip.MustParseAddr("10.115.0.100")
	inside6 = netip.MustParseAddr("fd01::100")
)

// insideSite is a keepingSite on which a cable also joins lb1 to an inside neighbour.
type insideSite struct {
	*keepingSite
	neighbour *host // its interface has the usual name
	inside    netip.Addr
}

// insideFamilies runs a test with ip4 on the outside, and an inside address of each family.
func insideFamilies(t *testing.T, test func(t *testing.T, s *insideSite)) {
	testutil.Slow(t)
	for name, inside := range map[string]netip.Addr{"IPv4": inside4, "IPv6": inside6} {
		t.Run(name, func(t *testing.T) { test(t, newInsideSite(t, inside)) })
	}
}

func newInsideSite(t *testing.T, inside netip.Addr) *insideSite {
	t.Helper()
	s := &insideSite{keepingSite: newKeepingSite(t, router4), neighbour: newHost(t, "neighbour"), inside: inside}
	cable := &netlink.Veth{
		LinkAttrs: linkAttrs(insideName), PeerName: ifname, PeerNamespace: netlink.NsFd(s.neighbour.ns),
	}
	must(t, s.lb1.nl.LinkAdd(cable))
	t.Cleanup(func() { _ = s.lb1.nl.LinkDel(cable) })
	must(t, s.lb1.nl.LinkSetUp(cable))
	own, err := netlink.ParseAddr("10.115.0.2/24")
	must(t, errors.Join(err, s.lb1.nl.AddrAdd(cable, own)))
	s.neighbour.up(t)
	s.neighbour.waitUsable(t)
	s.neighbour.mac = s.neighbour.link(t).Attrs().HardwareAddr.String()
	s.provider = newProvider(t, Options{
		IPs: []netip.Addr{ip4, inside}, OtherInterfaces: map[netip.Addr]string{inside: insideName},
		InstanceOf: func(mac string) string { return "the machine of " + mac },
	})
	s.guard = s.provider.Guard()
	testutil.Eventually(t, "the inside is usable", func() bool {
		return s.provider.SelfTest(t.Context(), inside) == nil
	})
	return s
}

// isOnInside reports whether lb1 has the inside address on its inside interface.
func (s *insideSite) isOnInside(t *testing.T) bool {
	t.Helper()
	card, err := s.lb1.nl.LinkByName(insideName)
	must(t, err)
	return s.provider.hasOwnEntry(card.Attrs().Index, s.inside)
}

func TestEachAddressIsOnItsInterface(t *testing.T) {
	insideFamilies(t, func(t *testing.T, s *insideSite) {
		heardInside := s.neighbour.hear(t, s.inside, s.provider.ListOtherMACs()[0])
		heardOutside := s.lb2.hear(t, ip4, s.lb1.mac)
		claim(t, s.provider, ip4, 1)
		claim(t, s.provider, s.inside, 1)
		testutil.Eventually(t, "both are announced", func() bool { return heardInside() > 0 && heardOutside() > 0 })
		held, err := s.provider.Hint(t.Context())
		if !s.isOnInside(t) || err != nil || !slices.Equal(held, []netip.Addr{ip4, s.inside}) {
			t.Errorf("the hint is %v, %v", held, err)
		}
		if holding, err := s.provider.Holder(t.Context(), s.inside); holding.Instance != s.lb1.mac {
			t.Errorf("the holder is %+v, %v; want the MAC address of the outside interface", holding, err)
		}
		must(t, s.provider.Release(t.Context(), s.inside))
		s.neighbour.add(t, netip.PrefixFrom(s.inside, s.inside.BitLen()).String())
		holding, err := s.provider.Holder(t.Context(), s.inside)
		if holding.Instance != "the machine of "+s.neighbour.mac {
			t.Errorf("the other holder is %+v, %v", holding, err)
		}
	})
}

func TestProviderStartsWhileOneInterfaceIsDown(t *testing.T) {
	insideFamilies(t, func(t *testing.T, s *insideSite) {
		card, err := s.lb1.nl.LinkByName(insideName)
		must(t, errors.Join(err, s.lb1.nl.LinkSetDown(card)))
		provider := newProvider(t, Options{
			IPs: []netip.Addr{ip4, s.inside}, OtherInterfaces: map[netip.Addr]string{s.inside: insideName},
		})
		claim(t, provider, ip4, 1)
		claim(t, provider, s.inside, 1)
		must(t, s.lb1.nl.LinkSetUp(card))
		testutil.Eventually(t, "the address is on its interface", func() bool { return s.isOnInside(t) })
	})
}

func TestClaimAwaitsTheCarrierOfOneInterface(t *testing.T) {
	insideFamilies(t, func(t *testing.T, s *insideSite) {
		s.neighbour.down(t)
		testutil.Eventually(t, "the carrier is lost", func() bool {
			return s.provider.SelfTest(t.Context(), s.inside) != nil
		})
		fence := func(context.Context, string) (func() error, func(error), error) {
			return allowWrite, func(error) {}, nil
		}
		request := assigner.Request{IP: s.inside, Instance: s.lb1.mac, Epoch: 1, Fence: fence}
		outcome, err := assigner.New(s.provider, nil).Ensure(t.Context(), request)
		if err != nil || !outcome.Moved || s.isOnInside(t) {
			t.Fatalf("%+v, %v; want the address to wait on lo", outcome, err)
		}
		_, err = s.provider.Holder(assigner.WithRoutine(t.Context()), s.inside)
		wantOwn(t, "a verification without a carrier", err)

		s.neighbour.up(t)
		heard := s.neighbour.hear(t, s.inside, s.provider.ListOtherMACs()[0])
		testutil.Eventually(t, "the address is announced", func() bool { return heard() > 0 && s.isOnInside(t) })
	})
}

func TestClaimNeedsSomeCarrier(t *testing.T) {
	testutil.Slow(t)
	s := newInsideSite(t, inside4)
	s.neighbour.down(t)
	must(t, s.lb1.cable(false))
	testutil.Eventually(t, "both carriers are lost", func() bool {
		return s.provider.SelfTest(t.Context(), ip4) != nil && s.provider.SelfTest(t.Context(), inside4) != nil
	})
	_, err := s.provider.Claim(t.Context(), inside4, "", allowWrite)
	wantOwn(t, "a claim", err)
}

func TestGuardKeepsAllInterfacesOrNone(t *testing.T) {
	for name, happen := range map[string]func(*testing.T, *insideSite){
		"the outside address is claimed": func(t *testing.T, s *insideSite) { s.lb2.start(t).must("claim", ip4, 2) },
		"the inside address is claimed": func(t *testing.T, s *insideSite) {
			s.neighbour.start(t).must("claim", s.inside, 2)
		},
		"the log names another for one": func(t *testing.T, s *insideSite) {
			must(t, s.provider.Release(t.Context(), ip4))
		},
		"the outside router falls silent":  func(t *testing.T, s *insideSite) { must(t, s.router.cable(false)) },
		"the inside interface has no link": func(t *testing.T, s *insideSite) { s.neighbour.down(t) },
	} {
		t.Run(name, func(t *testing.T) {
			insideFamilies(t, func(t *testing.T, s *insideSite) {
				if !s.claimAndKeep(t, s.inside, ip4) || !s.guard.IsKept(ip4) {
					t.Fatal("the addresses are not kept, although the outside has a router")
				}
				happen(t, s)
				s.awaitEndOfKeep(t)
				if s.lb1.has(t, ip4) || s.lb1.has(t, s.inside) {
					t.Error("an address is left")
				}
			})
		})
	}
}

func TestKeepingNeedsSomeGateway(t *testing.T) {
	testutil.Slow(t)
	s := newInsideSite(t, inside4)
	must(t, s.lb1.nl.RouteDel(&netlink.Route{LinkIndex: s.lb1.link(t).Attrs().Index, Gw: router4.AsSlice()}))
	if s.guard.CanKeep(t.Context(), ip4, inside4) {
		t.Error("the addresses can be kept without any router")
	}
}
