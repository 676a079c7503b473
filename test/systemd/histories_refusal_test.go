//go:build machines

package systemd

import (
	"net/http"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/hetznertest"
	"github.com/buoy-lb/buoy/internal/view"
)

// Hetzner answers each write with "locked", while the bridge runs and both standbys are healthy.
func TestHistoryRequestsDuringARefusalAtHetzner(t *testing.T) {
	s := newScene(t)
	project := s.bootOnHetzner(time.Second)
	s.setUp()
	s.awaitGreen()
	project.Inject(hetznertest.Fault{
		Method: http.MethodPost, Effect: hetznertest.Refuse, Status: http.StatusLocked, Code: "locked",
	})
	s.playLongRefusal(3600, project.ClearFaults, func() bool { return project.Holder(floatingIP) != firstServer })
}

// The only standby has a pending event at DigitalOcean, and no bridge runs.
func TestHistoryRequestsDuringARefusalAtDigitalOcean(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	runOnAll(s.machines, "systemctl stop buoy-bridge")
	s.machines[2].run("buoy drain")
	occupyUntil := func(end time.Time) { s.machines[1].must(cloud.PendDroplet(firstDroplet+2, end)) }
	occupyUntil(time.Now().Add(time.Hour))
	hasMoved := func() bool { return cloud.Holder(floatingIP) == firstDroplet+2 }
	s.playLongRefusal(5000, func() { occupyUntil(time.Now()) }, hasMoved)
}

// playLongRefusal stops the holder's HAProxy while the cloud refuses, and counts the requests of the third and fourth
// minute. Then it ends the refusal.
func (s *scene) playLongRefusal(hourlyLimit int, endRefusal func(), hasMoved func() bool) {
	t := s.t
	t.Helper()
	const measured = 2 * time.Minute
	s.machines[0].run("systemctl stop haproxy")
	time.Sleep(2 * time.Minute)
	before := s.apiRequests.Load()
	time.Sleep(measured)
	hourly := int(s.apiRequests.Load()-before) * int(time.Hour/measured)
	for _, m := range s.machines {
		m.awaitStatus("the status is not green", func(v view.Status) bool { return !hasNoFinding(v) })
		m.runAndLog("buoy status")
	}

	endRefusal()
	ended := time.Now()
	s.machines[1].awaitStatus("the address has moved", func(view.Status) bool { return hasMoved() })
	s.awaitServedBy("lb2", "lb3")
	t.Logf("%d requests an hour; clients are served %v after the refusal", hourly, time.Since(ended))
	if hourly > hourlyLimit/2 {
		t.Errorf("the members make %d requests an hour, want %d at most", hourly, hourlyLimit/2)
	}
}
