package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// examineUncheckedHAProxy says what to add if HAProxy runs beside a balancer that has no haproxy check. That is only a note,
// because this HAProxy may have nothing to do with the floating IPs.
func (d *doctor) examineUncheckedHAProxy(ctx context.Context) []Finding {
	const check = "checks"
	if d.Config.Node.Role == config.RoleWitness || d.checksHAProxy() {
		return nil
	}
	haproxy, err := d.findHAProxy()
	if errors.Is(err, haproxycfg.ErrNone) {
		return nil
	}
	const note = "HAProxy runs here, but there is no haproxy check, so buoy notices its faults late or never. If it serves the floating IPs, "
	localAddrs, addrErr := wiring.LocalAddrs(ctx, d.Config)
	if err != nil || addrErr != nil || haproxy.Several { // Any particular socket or port would be a guess.
		return []Finding{newSkipped(check, note+"add that check and `ports`: /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy")}
	}
	plan := haproxy.Propose(haproxycfg.Host{
		Private: d.Config.Node.Advertise.Addr(), LocalAddrs: localAddrs, Ports: d.Config.Ports, SocketDir: haproxycfg.FindSocketDir(),
		CanOpenSocket: func(socket string) bool { return unix.Access(socket, unix.W_OK) == nil },
	})
	if len(plan.Ports) == 0 {
		return nil // This HAProxy serves no clients.
	}
	own := config.MachineSettings{
		Socket: plan.Socket, Monitor: plan.Monitor, MonitorOptional: plan.MonitorAdded, Insecure: plan.Insecure, Ports: plan.Ports,
	}
	lines := strings.ReplaceAll("\n"+strings.TrimSpace(own.FormatCheckAndPorts()), "\n", "\n  ")
	steps := fmt.Sprintf(`add this check to those in %s, set these ports, and run "sudo buoy reload":%s`, d.Path, lines)
	if diff := strings.TrimRight(plan.String(), "\n"); diff != "" {
		steps = fmt.Sprintf("change %s, and run \"sudo systemctl reload haproxy\":\n%s\nThen %s", haproxy.Path, diff, steps)
	}
	return []Finding{newSkipped(check, note+steps)}
}
