package cluster_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// refusalTime is how long the cloud refuses in these tests. The requests are counted from countFrom on.
	refusalTime = 4*time.Minute + 30*time.Second
	countFrom   = 2 * time.Minute
	// maxReturnTime is how long the first address may need to move after the refusal.
	maxReturnTime = 15 * time.Second
	// requestsOfNewLeader is what a new leader needs for each address, until it has slowed down to its regular pace.
	requestsOfNewLeader = 10
)

// refusalKind makes the cloud refuse moves for refusalTime.
type refusalKind func(t *testing.T, s *quotaSite)

func refuseEachWrite(_ *testing.T, s *quotaSite) { time.AfterFunc(refusalTime, s.refuseWrites()) }

// occupyStandbys makes lb2 and lb3 busy for these times.
func occupyStandbys(lb2, lb3 time.Duration) refusalKind {
	return func(t *testing.T, s *quotaSite) {
		t.Helper()
		mustSucceed(t, s.occupy(102, lb2))
		mustSucceed(t, s.occupy(103, lb3))
	}
}

// stallOwnMove makes the cloud accept the first claim, and take long to carry it out.
func stallOwnMove(_ *testing.T, s *quotaSite) {
	s.setMoveTime(refusalTime)
	time.AfterFunc(moveTime/2, func() { s.setMoveTime(moveTime) })
}

// lockAddresses makes another client's action run on each address.
func lockAddresses(_ *testing.T, s *quotaSite) {
	s.setMoveTime(refusalTime)
	for _, ip := range s.ips {
		s.lock(ip)
	}
	s.setMoveTime(moveTime)
}

// stealAddresses moves each address to a stranger, and makes the cloud refuse each write. It returns after countFrom,
// so that the holder stays healthy until then.
func stealAddresses(t *testing.T, s *quotaSite) {
	t.Helper()
	refuseEachWrite(t, s)
	for _, ip := range s.ips {
		mustSucceed(t, s.moveByHand(ip, otherDroplet))
	}
	time.Sleep(countFrom)
}

// refusalCase is a site on which the holder's HAProxy stops while the cloud refuses.
type refusalCase struct {
	name     string
	newCloud func(*testing.T, []netip.Addr) quotaCloud
	ips      []netip.Addr
	shape    string
	refuse   refusalKind
	// losesLeader says that the leader is lost in the third minute.
	losesLeader bool
}

// listAddresses returns count IPv4 addresses, which begin with ip4.
func listAddresses(count int) []netip.Addr {
	ips := []netip.Addr{ip4}
	for len(ips) < count {
		ips = append(ips, ips[len(ips)-1].Next())
	}
	return ips
}

func TestALongRefusalCostsHalfOfTheLimit(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	playRefusals(t, []refusalCase{
		{"DigitalOcean, each write", newDigitalOcean, listAddresses(1), shapeWitness, refuseEachWrite, false},
		{"Hetzner, busy", newHetzner, listAddresses(5), shapeThree, occupyStandbys(time.Hour, refusalTime), false},
		{"Hetzner, locked addresses", newHetzner, listAddresses(2), shapeThree, lockAddresses, true},
	})
}

func TestSimLongRefusalsOnAllSites(t *testing.T) {
	testutil.VerySlow(t)
	kinds := map[string]refusalKind{
		"each write": refuseEachWrite, "busy standbys": occupyStandbys(refusalTime, refusalTime),
		"own move": stallOwnMove, "locked addresses": lockAddresses,
	}
	var cases []refusalCase
	for _, site := range []refusalCase{
		{name: "DigitalOcean", newCloud: newDigitalOcean, ips: listAddresses(1)},
		{name: "DigitalOcean", newCloud: newDigitalOcean, ips: []netip.Addr{ip4, ip6}},
		{name: "Hetzner", newCloud: newHetzner, ips: listAddresses(1)},
		{name: "Hetzner", newCloud: newHetzner, ips: []netip.Addr{ip4, ip6}},
		{name: "Hetzner", newCloud: newHetzner, ips: listAddresses(5)},
	} {
		add := func(kind, shape string, refuse refusalKind, losesLeader bool) {
			name := fmt.Sprintf("%s, %d addresses, %s, %s", site.name, len(site.ips), shape, kind)
			cases = append(cases, refusalCase{name, site.newCloud, site.ips, shape, refuse, losesLeader})
		}
		for kind, refuse := range kinds {
			for _, shape := range []string{shapePair, shapeWitness, shapeThree} {
				add(kind, shape, refuse, false)
			}
			add(kind+", the leader is lost", shapeThree, refuse, true)
		}
		add("a drift", shapeThree, stealAddresses, false)
		add("only the first standby gets free", shapeThree, occupyStandbys(refusalTime, time.Hour), false)
		add("only the second standby gets free", shapeThree, occupyStandbys(time.Hour, refusalTime), false)
	}
	playRefusals(t, cases)
}

func playRefusals(t *testing.T, cases []refusalCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newQuotaSite(t, c.newCloud(t, c.ips), c.shape, c.ips)
				began := time.Now()
				c.refuse(t, s)
				s.setHAProxy(0, false)
				time.Sleep(time.Until(began.Add(countFrom + 10*time.Second)))
				once := 0 // These requests are not repeated, so they must not be projected to an hour.
				if c.losesLeader {
					s.loseLeader(t)
					once = requestsOfNewLeader * len(c.ips)
				}
				time.Sleep(time.Until(began.Add(refusalTime)))
				requests := len(s.listRequests(began.Add(countFrom)))
				if c.shape == shapeThree && !c.losesLeader {
					// Both standbys test each address once in the counted time, which is half of their interval.
					requests -= len(c.ips)
				}
				hourly := once + int(float64(requests-once)/(refusalTime-countFrom).Hours())
				hasMoved := func(ip netip.Addr) bool { return s.holder(ip) == 102 || s.holder(ip) == 103 }
				first := timeUntil(func() bool { return slices.ContainsFunc(c.ips, hasMoved) })
				took := first + timeUntil(func() bool { return s.areAllAt(102, 103) })
				t.Logf("%d requests an hour, served %v after the end", hourly, took)
				if hourly > s.hourlyLimit/2 {
					t.Errorf("the members make %d requests an hour, want %d at most", hourly, s.hourlyLimit/2)
				}
				oneByOne := time.Duration(len(c.ips)-1) * 2 * moveTime // A machine gets one address at a time.
				if first >= maxReturnTime || took > max(maxReturnTime, first+oneByOne) {
					t.Errorf("the first address has moved after %v, and the last after %v", first, took)
				}
			})
		})
	}
}

// TestALongRefusalSlowsNothingElse lets the cloud refuse the only healthy standby for long, and then changes something.
func TestALongRefusalSlowsNothingElse(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, then := range map[string]func(*testing.T, *quotaSite){
		"the attempts stay frequent": func(t *testing.T, s *quotaSite) {
			t.Helper()
			isRead := func(r apiRequest) bool { return r.method == http.MethodGet }
			if writes := slices.DeleteFunc(s.listRequests(time.Now().Add(-time.Minute)), isRead); len(writes) < 20 {
				t.Errorf("%d writes in the last minute, want one every 3 s", len(writes))
			}
		},
		"a new target gets the addresses": func(t *testing.T, s *quotaSite) {
			t.Helper()
			s.setHAProxy(2, true)
			if took := timeUntil(func() bool { return s.areAllAt(103) }); took > 10*time.Second {
				t.Errorf("the addresses have moved after %v", took)
			}
		},
		"a drift is noticed, and repaired by the recovered holder": func(t *testing.T, s *quotaSite) {
			t.Helper()
			mustSucceed(t, s.moveByHand(ip4, otherDroplet))
			leader := s.findLeader(t).node
			isShown := func() bool { return leader.Status().Addresses[0].Instance == fmt.Sprint(otherDroplet) }
			if took := timeUntil(isShown); took > 40*time.Second {
				t.Errorf("the status shows the drift after %v", took)
			}
			s.setHAProxy(0, true)
			if took := timeUntil(func() bool { return s.areAllAt(101) }); took > 2*moveTime {
				t.Errorf("the address is back after %v", took)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ips := listAddresses(2)
				s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
				s.setHAProxy(2, false)
				mustSucceed(t, s.occupy(102, time.Hour))
				time.Sleep(time.Second)
				s.setHAProxy(0, false)
				time.Sleep(3 * time.Minute)
				then(t, s)
			})
		})
	}
}

func TestALongRefusalSlowsNoOtherAddress(t *testing.T) {
	testutil.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		ips := listAddresses(2)
		s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
		s.setMoveTime(time.Hour)
		s.lock(ips[1])
		s.setMoveTime(moveTime)
		s.setHAProxy(0, false)
		time.Sleep(countFrom)
		s.setHAProxy(1, false)
		if took := timeUntil(func() bool { return s.holder(ip4) == 103 }); took > moveTime+moveTime/2 {
			t.Errorf("the address that is not locked has moved after %v", took)
		}
	})
}

func TestALongRefusalKeepsTheStatusSteady(t *testing.T) {
	testutil.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		ips := listAddresses(2)
		s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
		s.refuseWrites()
		s.setHAProxy(0, false)
		time.Sleep(countFrom)
		targets := map[string]bool{}
		for range 30 {
			time.Sleep(time.Second)
			synctest.Wait() // A turn may begin at this very instant, and its order is not yet in the log.
			status := s.findLeader(t).node.Status()
			for _, addr := range status.Addresses {
				failure := status.OfAddress(addr.IP).Error
				if addr.State != view.AddressClaiming || failure == "" || addr.Moving == nil {
					t.Fatalf("%s is %s with the error %q, want a refused move", addr.IP, addr.State, failure)
				}
				targets[addr.Moving.To] = true
			}
		}
		if len(targets) != 2 {
			t.Errorf("the targets are %v, want both standbys", targets)
		}
	})
}

// areAllAt reports whether each address is at one of these machines.
func (s *quotaSite) areAllAt(machines ...int) bool {
	return !slices.ContainsFunc(s.ips, func(ip netip.Addr) bool { return !slices.Contains(machines, s.holder(ip)) })
}

func (s *quotaSite) findLeader(t *testing.T) *member {
	t.Helper()
	leads := func(m *member) bool { return m != s.lost && m.node.Status().Raft.Leader == m.name }
	index := slices.IndexFunc(s.members, leads)
	if index < 0 {
		t.Fatal("no member leads")
	}
	return s.members[index]
}

// loseLeader stops the leader, which cannot hand over.
func (s *quotaSite) loseLeader(t *testing.T) {
	t.Helper()
	leader := s.findLeader(t)
	leader.transport.DisconnectAll()
	leader.stop()
	s.lost = leader
}
