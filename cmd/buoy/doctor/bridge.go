package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// examineBridge examines what `buoy bridge` needs: always on this machine, and on the other balancers if this machine
// uses the bridge.
func (d *doctor) examineBridge(ctx context.Context) []Finding {
	const check = "bridge"
	enabled, runs := d.detectBridge()
	err := bridge.Check(d.Config)
	if err == nil && !d.checksHAProxy() {
		err = remedy.Add(errors.New("this node has no haproxy check"),
			`add one, and run "sudo systemctl restart buoy-bridge"; with another load balancer: "sudo systemctl disable --now buoy-bridge"`)
	}
	switch {
	case err != nil && (enabled || runs):
		f := newProblemFromError(check, err, "systemctl disable --now buoy-bridge")
		f.State = Warning
		return []Finding{f}
	case err != nil:
		reason, _ := remedy.Split(err)
		return []Finding{newSkipped(check, "it cannot help here: "+reason)}
	}
	others, err := d.listOtherBalancers()
	if err != nil {
		return []Finding{newSkipped(check, "the other balancers are not known: the daemon does not answer")}
	}
	found, inUse := d.examineBridgeLines()
	switch {
	case len(others) == 0 && found[0].State != Warning:
		return []Finding{newSkipped(check, "it cannot help here: there is no other balancer")}
	case inUse && (enabled || runs):
		found = append(found, d.probeRelays(ctx, others)...)
	}
	if inUse && enabled && !runs {
		found = append(found, d.convertFinding(check, hostcheck.StoppedBridge(d.Config.Node.ID)))
	}
	return found
}

// listOtherBalancers returns the members that could serve the clients of this balancer.
func (d *doctor) listOtherBalancers() ([]view.Member, error) {
	status, err := d.status()
	return slices.DeleteFunc(slices.Clone(status.Members), func(m view.Member) bool {
		return m.Role == fsm.RoleWitness || m.ID == status.Self
	}), err
}

// detectBridge reports whether buoy-bridge.service is enabled, and whether a process `buoy bridge` runs. A process whose
// --config names another file does not count. Nor does one in a container, which has its own configuration.
func (d *doctor) detectBridge() (enabled, runs bool) {
	processes, _ := filepath.Glob(d.root + "/proc/[1-9]*/cmdline") // The pattern is valid.
	runs = slices.ContainsFunc(processes, func(path string) bool {
		process := proc.Process(filepath.Dir(path))
		args := process.List("cmdline")
		line := strings.Join(args, " ")
		otherConfig := strings.Contains(line, "--config") && !strings.Contains(line, d.Path)
		return filepath.Base(args[0]) == "buoy" && slices.Contains(args[1:], "bridge") && !otherConfig && !process.IsInContainer()
	})
	return hostcheck.IsUnitEnabled(d.root, "buoy-bridge.service"), runs
}

// probeRelays probes whether clients can be relayed to each port of each other balancer.
func (d *doctor) probeRelays(ctx context.Context, others []view.Member) []Finding {
	ports := d.Config.Ports
	found := make([]Finding, len(others)*len(ports))
	var wg sync.WaitGroup
	for i := range found {
		wg.Go(func() { found[i] = d.probeRelay(ctx, others[i/len(ports)], ports[i%len(ports)]) })
	}
	wg.Wait()
	return slices.Compact(found)
}

// probeRelay probes whether clients can be relayed to one port of the balancer m.
func (d *doctor) probeRelay(ctx context.Context, m view.Member, port uint16) Finding {
	const check = "bridge"
	if slices.Contains(m.UnbridgedPorts, port) {
		const format = "clients of port %d cannot be relayed to %s, " +
			"whose HAProxy cannot have that port at its private address"
		return newSkipped(check, fmt.Sprintf(format, port, m.ID))
	}
	at := netip.AddrPortFrom(privateAddress(m), port)
	switch err := bridge.Probe(ctx, d.Config, at); {
	case err == nil:
		return newOK(check, "clients can be relayed to %s at %s", m.ID, at)
	case !m.Eligible: // HAProxy on that member may be down.
		return newSkipped(check, fmt.Sprintf("clients cannot be relayed to %s now: %s", m.ID, m.Reason))
	case errors.Is(err, bridge.ErrNoHeader):
		return newWarning(check, fmt.Sprintf(`run "sudo buoy setup --bridge" on %s`, m.ID),
			"HAProxy on %s does not expect the PROXY protocol from this machine at %s", m.ID, at)
	case errors.Is(err, bridge.ErrNotServed):
		f := newProblemFromError(check, fmt.Errorf("%s at %s: %w", m.ID, at, err), "")
		f.State = Warning
		return f
	case errors.Is(err, syscall.ECONNREFUSED):
		return newWarning(check, fmt.Sprintf(`run "sudo buoy setup --bridge" on %s`, m.ID), "HAProxy on %s does not listen at %s", m.ID, at)
	default:
		return newWarning(check, fmt.Sprintf("on %s: allow TCP port %d from this machine", m.ID, port), "%s: %v", m.ID, err)
	}
}

// privateAddress returns the address of m in the private network, where the daemon listens.
func privateAddress(m view.Member) netip.Addr {
	at, _ := netip.ParseAddrPort(m.Address) // The cluster has checked the address.
	return at.Addr().Unmap()
}
