package daemon

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	installationInterval = 20 * time.Second
	// installationConfirm outlasts a reload of HAProxy, and the time that the bridge needs to connect to a new daemon.
	installationConfirm = 3 * time.Second
	// largestHAProxyFile limits the memory and the time that the daemon spends on haproxy.cfg. The doctor reads larger files.
	largestHAProxyFile = 1 << 20
)

// installationWatcher finds out whether this balancer is still as `buoy setup` has left it. One goroutine uses it.
type installationWatcher struct {
	config func() *config.Config
	status func(context.Context) view.Status // the leader's view, if it answers
	checks func() []healthcheck.Status
	bridge *bridge

	arrival []netip.Addr // of each floating IP; nil until the metadata service has answered
	seen    []netip.Addr // the arrival addresses that this machine has had
}

// newInstallationCheck returns the check that repeats the watcher's work.
func newInstallationCheck(w *installationWatcher) *upkeepCheck {
	return &upkeepCheck{run: w.findFaults, interval: installationInterval, confirm: installationConfirm}
}

// findFaults returns what is wrong with the installation now.
func (w *installationWatcher) findFaults(ctx context.Context) []view.Finding {
	cfg, status := w.config(), w.status(ctx)
	if _, isMember := status.Own(); !isMember || cfg.Node.Role == config.RoleWitness {
		return status.UnreachedLeader()
	}
	if w.arrival == nil {
		if arrival, err := wiring.LocalAddrs(ctx, cfg); err == nil {
			w.arrival = arrival
		}
	}
	process, cause := describeHAProxy(w.checks())
	in := hostcheck.Installation{
		Config: cfg, LocalAddrs: w.arrival, HAProxy: readHAProxy(process), Cause: cause,
		Balancers: hostcheck.Balancers(status), BridgeInUse: status.BridgeInUse(),
	}
	found := slices.Concat(w.findMissingAddresses(cfg), in.CompareWithCheck(), status.UnreachedLeader())
	if plan, known := in.PlanBridge(); known {
		found = append(found, in.JudgeBridge(plan)...)
	}
	if w.bridge.get() == nil && (in.BridgeInUse || w.bridge.hasWorked()) && hostcheck.UnitEnabled("", "buoy-bridge.service") {
		found = append(found, hostcheck.StoppedBridge(cfg.Node.ID))
	}
	return found
}

// findMissingAddresses returns a finding for each arrival address that this machine has lost, or that its unit should have
// added. Any other address may be translated on its way here.
func (w *installationWatcher) findMissingAddresses(cfg *config.Config) (found []view.Finding) {
	if cfg.Provider.Cloud == nil {
		return nil // Only the holder has the address.
	}
	for i, local := range w.arrival {
		ip, wasHere := cfg.FloatingIPs[i], slices.Contains(w.seen, local)
		switch isHere := network.IsOwn(local); {
		case isHere && !wasHere:
			w.seen = append(w.seen, local)
		case !isHere && (wasHere || hostcheck.UnitEnabled("", hostcheck.AddressUnit(ip))):
			found = append(found, hostcheck.MissingAddress(cfg.Node.ID, ip, local))
		}
	}
	return found
}

// readHAProxy returns the HAProxy with this process ID; nil if the daemon cannot read its file, or should not.
func readHAProxy(process int) *haproxycfg.Running {
	haproxy, err := haproxycfg.Of(process)
	if err != nil || haproxy.Size() > largestHAProxyFile {
		return nil
	}
	return haproxy
}

// describeHAProxy returns the ID of HAProxy's process, and why its check fails or warns, as far as the checks know.
func describeHAProxy(checks []healthcheck.Status) (process int, cause string) {
	for _, c := range checks {
		process, cause = cmp.Or(process, c.Process), cmp.Or(cause, c.Cause)
	}
	return process, cause
}
