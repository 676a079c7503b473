package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/proc"
)

// examineUncheckedHAProxy says what to add if HAProxy serves clients beside a balancer that has no haproxy check. That is only a
// note, because this HAProxy may have nothing to do with the floating IPs.
func (d *doctor) examineUncheckedHAProxy(ctx context.Context) (found []Finding) {
	if d.Config.Node.Role == config.RoleWitness || d.checksHAProxy() {
		return nil
	}
	for _, p := range d.processes() {
		if !p.Runs("haproxy") || p.Parent().Name() == "haproxy" { // A worker has the file of its master.
			continue
		}
		if steps := d.describeStepsToCheck(ctx, p); steps != "" {
			found = append(found, newSkipped("checks",
				"HAProxy runs here, but there is no haproxy check, so buoy notices its faults late or never. If it serves the floating IPs, "+steps))
		}
	}
	return slices.Compact(found)
}

// describeStepsToCheck returns what the operator has to do so that buoy checks this process of HAProxy. It returns "" if the
// process serves no clients.
func (d *doctor) describeStepsToCheck(ctx context.Context, process proc.Process) string {
	haproxy, err := haproxycfg.FindByPID(process.ID())
	localAddrs, addrErr := wiring.LocalAddrs(ctx, d.Config)
	if err != nil || addrErr != nil { // Any particular socket or port would be a guess.
		return "add that check and `ports`: /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy"
	}
	host := hostcheck.Installation{Config: d.Config, LocalAddrs: localAddrs}.HAProxyHost()
	host.SocketDir = haproxycfg.FindSocketDir()
	host.CanOpenSocket = func(socket string) bool { return unix.Access(socket, unix.W_OK) == nil }
	plan := haproxy.ProposeToShow(host)
	if len(plan.Ports) == 0 {
		return ""
	}
	own := config.MachineSettings{
		Socket: plan.Socket, Monitor: plan.Monitor, MonitorOptional: plan.MonitorAdded, Insecure: plan.Insecure, Ports: plan.Ports,
	}
	lines := strings.ReplaceAll("\n"+strings.TrimSpace(own.FormatCheckAndPorts(d.Config.Checks)), "\n", "\n  ")
	steps := fmt.Sprintf("merge this into `checks` and `ports` in %s, and run \"sudo buoy reload\":%s", d.Path, lines)
	if diff := strings.TrimRight(plan.String()+plan.DescribeEffects(), "\n"); diff != "" {
		return fmt.Sprintf("change %s, and run \"sudo systemctl reload haproxy\":\n%s\nThen %s", haproxy.Path, diff, steps)
	}
	return steps
}
