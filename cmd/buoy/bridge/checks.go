package bridge

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// checkInterval is the shortest time between two checks while the bridge is at rest.
	checkInterval = time.Second
	// standbyCheckInterval applies instead while other members hold all floating IPs, so that no client comes here.
	standbyCheckInterval = 5 * time.Second
)

// newMonitor returns a monitor that runs the daemon's checks less often than the daemon does. When clients are affected, the
// detector notices that sooner than these checks would.
func (b *Bridge) newMonitor(specs []healthcheck.Spec) *healthcheck.Monitor {
	for i := range specs {
		specs[i].Interval = max(specs[i].Interval, checkInterval)
		specs[i].StandbyInterval = max(specs[i].Interval, standbyCheckInterval)
	}
	m := healthcheck.NewMonitor(specs, nil)
	m.IsStandby = b.heldElsewhere.Load
	return m
}

// noteHolders notes whether other members hold all floating IPs. When an address arrives, the checks run at once, because
// HAProxy may have failed or got a new worker since a standby's last check.
func (b *Bridge) noteHolders(s view.Status) {
	mayBeHere := slices.ContainsFunc(s.Addresses, func(ip view.Address) bool { return ip.Holder == s.Self || ip.Holder == "" })
	wasElsewhere := b.heldElsewhere.Swap(!mayBeHere)
	if wasElsewhere && mayBeHere {
		b.detector.monitor.CheckNow()
	}
}
