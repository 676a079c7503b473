package cluster_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestSimAnOldTransferIsNoLongRefusal lets the cloud refuse a transfer for a moment, after it has waited in a pause.
func TestSimAnOldTransferIsNoLongRefusal(t *testing.T) {
	testutil.VerySlow(t)
	for name, c := range map[string]struct{ sinceLoss, busy time.Duration }{
		"the same leader":                      {0, 3 * time.Second},
		"a new leader":                         {45 * time.Second, 3 * time.Second},
		"a leader that is nearly a minute old": {57 * time.Second, 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ips := listAddresses(1)
				s := newQuotaSite(t, newDigitalOcean(t, ips), shapeThree, ips)
				mustSucceed(t, s.findLeader(t).node.Pause(t.Context(), "lb1"))
				_, err := s.findLeader(t).node.Transfer(t.Context(), "lb3", netip.Addr{})
				mustSucceed(t, err)
				time.Sleep(90 * time.Second)
				if c.sinceLoss > 0 {
					s.loseLeader(t)
					time.Sleep(c.sinceLoss) // For 45 s, the new leader allows for a claim of the former one.
				}
				mustSucceed(t, s.occupy(103, c.busy))
				mustSucceed(t, s.findLeader(t).node.Resume(t.Context()))
				if took := timeUntil(func() bool { return s.areAllAt(103) }); took > c.busy+7*time.Second {
					t.Errorf("the address is at %d after %v, want 103", s.holder(ip4), took)
				}
			})
		})
	}
}

// TestSimAnOutageOfTheAPIIsNoLongRefusal lets the cloud refuse the best standby for a moment, after its API was down.
func TestSimAnOutageOfTheAPIIsNoLongRefusal(t *testing.T) {
	testutil.VerySlow(t)
	synctest.Test(t, func(t *testing.T) {
		ips := listAddresses(1)
		cloud := newHetzner(t, ips)
		api, downAt := cloud.api, time.Now().Add(2*time.Minute)
		upAt := downAt.Add(80 * time.Second)
		occupyOnce := sync.OnceValue(func() error { return cloud.occupy(102, time.Second) })
		cloud.api = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			now := time.Now()
			if !now.Before(downAt) && now.Before(upAt) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			if !now.Before(upAt) && r.Method == http.MethodPost && occupyOnce() != nil {
				t.Error(occupyOnce())
			}
			api.ServeHTTP(w, r)
		})
		s := newQuotaSite(t, cloud, shapeThree, ips)
		time.Sleep(time.Until(downAt))
		s.setHAProxy(0, false)
		time.Sleep(time.Until(upAt.Add(time.Minute)))
		if !s.areAllAt(102) {
			t.Errorf("the address is at %d, want 102", s.holder(ip4))
		}
	})
}

// TestSimALongRefusalEndsForOneLockedAddress locks all addresses, and frees the first at each phase of their turns.
func TestSimALongRefusalEndsForOneLockedAddress(t *testing.T) {
	testutil.VerySlow(t)
	for _, site := range []struct {
		name     string
		newCloud func(*testing.T, []netip.Addr) quotaCloud
		count    int
		want     time.Duration
	}{
		{"DigitalOcean", newDigitalOcean, 1, 4 * time.Second},
		{"Hetzner", newHetzner, 1, 4 * time.Second},
		{"Hetzner", newHetzner, 5, maxReturnTime},
	} {
		for phase := range 6 {
			lockTime := 3*time.Minute + time.Duration(phase)*3700*time.Millisecond
			t.Run(fmt.Sprintf("%s, %d addresses, %v", site.name, site.count, lockTime), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ips := listAddresses(site.count)
					s := newQuotaSite(t, site.newCloud(t, ips), shapeWitness, ips)
					s.setMoveTime(lockTime)
					for _, ip := range ips {
						s.lock(ip)
						s.setMoveTime(time.Hour)
					}
					s.setMoveTime(moveTime)
					s.setHAProxy(0, false)
					time.Sleep(lockTime)
					if took := timeUntil(func() bool { return s.holder(ip4) == 102 }); took >= site.want {
						t.Errorf("the address has moved after %v, want less than %v", took, site.want)
					}
				})
			})
		}
	}
}

// TestSimALongRefusalEndsWhileTheBestStandbyIsBusy: after a long lock, the busy standby gets no time of grace.
func TestSimALongRefusalEndsWhileTheBestStandbyIsBusy(t *testing.T) {
	testutil.VerySlow(t)
	synctest.Test(t, func(t *testing.T) {
		const lockTime = 90 * time.Second
		ips := listAddresses(1)
		s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
		mustSucceed(t, s.occupy(102, time.Hour))
		s.setMoveTime(lockTime)
		s.lock(ip4)
		s.setMoveTime(moveTime)
		s.setHAProxy(0, false)
		time.Sleep(lockTime)
		if took := timeUntil(func() bool { return s.areAllAt(103) }); took > 7*time.Second {
			t.Errorf("the address has moved after %v", took)
		}
	})
}

// TestSimALongRefusalAmongTenAddresses counts the requests while one address is locked, or all are.
func TestSimALongRefusalAmongTenAddresses(t *testing.T) {
	testutil.VerySlow(t)
	for _, locked := range []int{1, 10} {
		t.Run(fmt.Sprint(locked, " locked"), func(t *testing.T) { countRequestsWithLocks(t, locked) })
	}
}

// countRequestsWithLocks locks the last of ten addresses, and fails if the members then use over half of the limit.
func countRequestsWithLocks(t *testing.T, locked int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ips := listAddresses(10)
		s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
		s.setMoveTime(time.Hour)
		for _, ip := range ips[len(ips)-locked:] {
			s.lock(ip)
		}
		s.setMoveTime(moveTime)
		s.setHAProxy(0, false)
		time.Sleep(countFrom)
		began := time.Now()
		time.Sleep(10 * time.Minute)
		hourly := int(float64(len(s.listRequests(began))) / time.Since(began).Hours())
		t.Logf("%d requests an hour", hourly)
		if hourly > s.hourlyLimit/2 {
			t.Errorf("the members make %d requests an hour, want %d at most", hourly, s.hourlyLimit/2)
		}
	})
}

// TestSimAMoveByHandStaysAfterALongRefusal follows the manual: pause, move by hand, transfer, and resume.
func TestSimAMoveByHandStaysAfterALongRefusal(t *testing.T) {
	testutil.VerySlow(t)
	for _, machine := range []int{102, 103} {
		for phase := range 3 {
			t.Run(fmt.Sprintf("to %d, phase %d", machine, phase), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ips := listAddresses(1)
					s := newQuotaSite(t, newHetzner(t, ips), shapeThree, ips)
					endRefusal := s.refuseWrites()
					s.setHAProxy(0, false)
					time.Sleep(100*time.Second + time.Duration(phase)*3700*time.Millisecond)
					mustSucceed(t, s.findLeader(t).node.Pause(t.Context(), "lb1"))
					mustSucceed(t, s.moveByHand(ip4, machine))
					time.AfterFunc(5*time.Second, endRefusal)
					time.Sleep(3 * time.Second) // The leadership follows the address.
					_, err := s.findLeader(t).node.Transfer(t.Context(), fmt.Sprint("lb", machine-100), netip.Addr{})
					mustSucceed(t, err)
					time.Sleep(3 * time.Second)
					mustSucceed(t, s.findLeader(t).node.Resume(t.Context()))
					hasLeft := becomesTrueWithin(time.Minute, func() bool { return !s.areAllAt(machine) })
					if hasLeft {
						t.Errorf("the address has moved on to %d", s.holder(ip4))
					}
				})
			})
		}
	}
}
