package daemon

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/processors"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

const (
	installationInterval = 20 * time.Second
	// installationConfirmDelay is longer than a reload of HAProxy, and than the bridge needs to connect to a new daemon.
	installationConfirmDelay = 3 * time.Second
)

// installationWatcher finds out whether this balancer is still as `buoy setup` has left it. It is not safe for concurrent
// use.
type installationWatcher struct {
	config func() *config.Config
	status func(context.Context) view.Diagnosis // the leader's view, if it answers
	checks func() []healthcheck.Status
	bridge *bridgeState
	// leaderUnreached gets a signal when the leader could not be asked, so that its port is tested at once.
	leaderUnreached chan<- struct{}
	reportPorts     func(*fsm.ClientPorts)
	arrivals        *arrivalCache
	monitor         *monitorTracker
	sites           *wiring.HAProxySites
	log             hclog.Logger
	hasRead         func() // is called after each attempt to read haproxy.cfg

	ports      portTracker
	isTooLarge bool         // haproxy.cfg was, at the last attempt to read it
	seen       []netip.Addr // the local addresses that have been on an interface of this machine
}

// newInstallationCheck returns the host check that runs w periodically, and after each signal on reloaded. A drain may follow a
// reload of HAProxy at once, and needs the new ports.
func newInstallationCheck(w *installationWatcher, reloaded <-chan struct{}) *hostCheck {
	return &hostCheck{run: w.findFaults, interval: installationInterval, confirmDelay: installationConfirmDelay, wake: reloaded}
}

// findFaults returns what is wrong with the installation now.
func (w *installationWatcher) findFaults(ctx context.Context) []view.Finding {
	cfg, status := w.config(), w.status(ctx)
	if lacksLeaderView(status) {
		wakeup.Send(w.leaderUnreached)
	}
	own, isMember := status.Own()
	found := hostcheck.FindForgottenKeepalived("", cfg.Node.ID, status)
	if cfg.Node.Role == config.RoleWitness {
		return found
	}
	localAddrs := w.arrivals.fetch(ctx, cfg)
	defer processors.Borrow()() // The questions below take long with thousands of binds.
	process, cause := findHAProxyState(w.checks())
	in := hostcheck.Installation{
		Config: cfg, LocalAddrs: localAddrs, HAProxy: w.readHAProxy(process), Cause: cause,
		Balancers: hostcheck.Balancers(status.Status), BridgeInUse: status.BridgeInUse(),
	}
	// When HAProxy has died, even while its file was parsed, the failover needs the ports that it had.
	if now, _ := findHAProxyState(w.checks()); process != 0 && process == now {
		w.reportPorts(w.ports.update(process, in, status.Holds(own)))
		if cfg.FindsMonitor() {
			w.monitor.update(ctx, process, in)
		}
		w.hasRead()
		w.sites.Update(process, in.HAProxy)
	}
	if !isMember {
		return found
	}
	found = slices.Concat(found, w.trackLocalAddrs(cfg, localAddrs), in.CompareWithCheck())
	if state, known := in.JudgeBridge(); known {
		found = append(found, in.CheckBridge(state)...)
	}
	if w.bridge.lastReport() == nil && (in.BridgeInUse || w.bridge.hasWorked()) && hostcheck.IsUnitEnabled("", "buoy-bridge.service") {
		found = append(found, hostcheck.StoppedBridge(cfg.Node.ID))
	}
	return found
}

// readHAProxy returns the HAProxy with this process ID, or nil if its files cannot be read. It logs a warning when they
// have become too large.
func (w *installationWatcher) readHAProxy(process int) *haproxycfg.Running {
	haproxy, err := hostcheck.ReadHAProxy(process)
	_, isTooLarge := errors.AsType[haproxycfg.SizeError](err)
	if isTooLarge && !w.isTooLarge {
		w.log.Warn("buoy does not watch haproxy.cfg", "error", err, "advice", hostcheck.AdviceShrinkHAProxy)
	}
	w.isTooLarge = isTooLarge
	return haproxy
}

// trackLocalAddrs records which local addresses this machine has. It returns a finding for each address that the machine
// has lost, or that its systemd unit should have added. Other missing addresses are no fault, because NAT may translate
// them.
func (w *installationWatcher) trackLocalAddrs(cfg *config.Config, localAddrs []netip.Addr) (found []view.Finding) {
	if cfg.Provider.Cloud == nil {
		return nil // Only the holder has the address.
	}
	for i, local := range localAddrs {
		ip, wasHere := cfg.FloatingIPs[i], slices.Contains(w.seen, local)
		switch isHere := network.IsOwn(local); {
		case isHere && !wasHere:
			w.seen = append(w.seen, local)
		case !isHere && (wasHere || hostcheck.IsUnitEnabled("", hostcheck.AddressUnit(ip))):
			found = append(found, hostcheck.MissingAddress(cfg.Node.ID, ip, local))
		}
	}
	return found
}

// findHAProxyState returns the ID of HAProxy's process, and why its check fails or warns, as far as the checks know.
func findHAProxyState(checks []healthcheck.Status) (process int, cause string) {
	for _, c := range checks {
		process, cause = cmp.Or(process, c.Process), cmp.Or(cause, c.Cause)
	}
	return process, cause
}
