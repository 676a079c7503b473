package hostcheck

import (
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

// runSetup is the remedy of each finding that `buoy setup` repairs by changing a file.
const runSetup = `run "sudo buoy setup" there`

// Installation is what `buoy setup` has arranged on a machine, as it is now. People and tools change it afterwards.
type Installation struct {
	Config *config.Config
	// LocalAddrs has the local address at which the clients of each floating IP arrive; nil if that is not known.
	LocalAddrs []netip.Addr
	// HAProxy is the one that the checks ask; nil if it does not run, or if its file cannot be read.
	HAProxy *haproxycfg.Running
	// Cause is why the check of HAProxy fails or warns; "" if it does not.
	Cause string
	// Balancers are the private addresses of all balancers in the cluster; nil if they are not known.
	Balancers []netip.Addr
	// BridgeInUse says that the cluster relies on the bridge.
	BridgeInUse bool
}

// Balancers returns the private addresses of all members that can have an address.
func Balancers(status view.Status) (all []netip.Addr) {
	for _, m := range status.Members {
		if at, err := netip.ParseAddrPort(m.Address); err == nil && m.Role != fsm.RoleWitness {
			all = append(all, at.Addr().Unmap())
		}
	}
	return all
}

// UnitEnabled reports whether systemd starts a unit at each boot. root is "" except in tests.
func UnitEnabled(root, unit string) bool {
	_, err := os.Lstat(root + "/etc/systemd/system/multi-user.target.wants/" + unit)
	return err == nil
}

// AddressUnit returns the unit that gives a machine the floating IP ip at each boot.
func AddressUnit(ip netip.Addr) string { return fmt.Sprintf("buoy-address@%s.service", ip) }

// MissingAddress returns the finding that member lacks the address local, at which the clients of the floating IP ip arrive.
func MissingAddress(member string, ip, local netip.Addr) view.Finding {
	if local != ip {
		fact := fmt.Sprintf("the clients of %s arrive at the anchor address %s, which is on no interface of %s", ip, local, member)
		remedy := fmt.Sprintf(`add it there with "sudo ip address add %s/16 dev eth0", and see that each boot does so`, local)
		return view.Warning(view.AddressMissing, fact, remedy).About(member).At(ip)
	}
	// The unit stays active when something removes the address, so starting it would do nothing.
	command := "sudo systemctl restart buoy-address@" + ip.String()
	if !UnitEnabled("", AddressUnit(ip)) {
		command = fmt.Sprintf("sudo systemctl enable buoy-address@%s && %s", ip, command)
	}
	fact := fmt.Sprintf("%s is on no interface of %s, which needs it at all times", ip, member)
	return view.Warning(view.AddressMissing, fact, fmt.Sprintf(`add it there with "%s"`, command)).About(member).At(ip).WithRepair(view.RepairAddress)
}

// StoppedBridge returns the finding that the bridge on member is enabled, and does not run.
func StoppedBridge(member string) view.Finding {
	const remedy = `start it there with "sudo systemctl start buoy-bridge"; if it stops again, "journalctl -u buoy-bridge" says why`
	return view.Warning(view.BridgeStopped, "the bridge on "+member+" is enabled, but does not run", remedy).About(member).WithRepair(view.RepairStartBridge)
}

func (in Installation) host() haproxycfg.Host {
	return haproxycfg.Host{Private: in.Config.Node.Advertise.Addr(), LocalAddrs: in.LocalAddrs, Usable: func(string) bool { return true }}
}

func (in Installation) warn(code view.Code, fact, remedy string) view.Finding {
	return view.Warning(code, fact, remedy).About(in.Config.Node.ID)
}

// haproxyCheck returns the first check of HAProxy in the configuration; nil if there is none.
func (in Installation) haproxyCheck() *config.HAProxyCheck {
	for _, c := range in.Config.Checks {
		if c.HAProxy != nil && !c.Reverse {
			return c.HAProxy
		}
	}
	return nil
}

// CompareWithCheck returns a finding if haproxy.cfg no longer fits the ports or the check of buoy.yaml. It reports only what is
// certain, because operators arrange HAProxy in many ways, and a warning that cannot be ended hides the next one.
func (in Installation) CompareWithCheck() []view.Finding {
	check := in.haproxyCheck()
	if in.HAProxy == nil || check == nil {
		return nil
	}
	monitor, err := url.Parse(check.Monitor)
	if err != nil {
		return nil // Package config has checked the URL.
	}
	name := in.Config.Node.ID
	if served, moved := in.findMovedPorts(monitor); moved {
		fact := fmt.Sprintf("HAProxy on %s now serves clients at %s, but buoy.yaml has %s", name, DescribePorts(served), DescribePorts(in.configuredPorts(monitor)))
		remedy := "if that is intended, " + runSetup + " to update buoy.yaml; otherwise correct the bind lines in haproxy.cfg"
		return []view.Finding{in.warn(view.PortsChanged, fact, remedy).WithRepair(view.RepairPorts)}
	}
	var lost []string
	isSetups := strings.HasSuffix(check.Socket, "/"+haproxycfg.SocketName)
	if (isSetups || in.Cause == fsm.CauseSocket) && !in.HAProxy.HasSocket(check.Socket) {
		lost = append(lost, "stats socket "+check.Socket)
	}
	// Without its monitor-uri, HAProxy passes the check to the site, which may answer 200 to any path.
	if (check.MonitorOptional || monitor.Path == haproxycfg.MonitorPath) && monitor.Path != "" && !in.HAProxy.Mentions(monitor.Path) {
		lost = append(lost, "monitor-uri "+monitor.Path)
	}
	if len(lost) == 0 {
		return nil
	}
	fact := fmt.Sprintf("haproxy.cfg on %s lacks `%s`, which buoy needs to check HAProxy", name, strings.Join(lost, "` and `"))
	return []view.Finding{in.warn(view.HAProxyLines, fact, runSetup).WithRepair(view.RepairHAProxyLines)}
}

// configuredPorts returns the clients' ports of buoy.yaml, and the port of the monitor URL if the check fails there.
func (in Installation) configuredPorts(monitor *url.URL) []uint16 {
	ports := slices.Clone(in.Config.Ports)
	if port := portOf(monitor); in.Cause == fsm.CauseDataPath && port > 0 && !slices.Contains(ports, port) {
		ports = append(ports, port)
	}
	return ports
}

// findMovedPorts returns the ports at which HAProxy serves clients, and whether they have replaced a port of buoy.yaml.
func (in Installation) findMovedPorts(monitor *url.URL) (served []uint16, moved bool) {
	served, unbound := in.HAProxy.ComparePorts(in.host(), in.configuredPorts(monitor))
	isNew := func(port uint16) bool { return !slices.Contains(in.Config.Ports, port) }
	monitorGone := in.Cause == fsm.CauseDataPath && slices.Contains(unbound, portOf(monitor))
	return served, len(served) > 0 && len(unbound) > 0 && (monitorGone || slices.ContainsFunc(served, isNew))
}

// portOf returns the port of a monitor URL; 0 if there is no URL.
func portOf(monitor *url.URL) uint16 {
	if port, err := strconv.ParseUint(monitor.Port(), 10, 16); err == nil {
		return uint16(port)
	}
	return map[string]uint16{"http": 80, "https": 443}[monitor.Scheme]
}

// DescribePorts returns ports in words, such as "port 80" or "the ports 80, 443".
func DescribePorts(ports []uint16) string {
	list := strings.Trim(strings.ReplaceAll(fmt.Sprint(ports), " ", ", "), "[]")
	if len(ports) == 1 {
		return "port " + list
	}
	return "the ports " + list
}

// PlanBridge returns what haproxy.cfg lacks for the bridge. It reports false if that cannot be known.
func (in Installation) PlanBridge() (haproxycfg.Plan, bool) {
	private := in.Config.Node.Advertise.Addr()
	if in.HAProxy == nil || in.LocalAddrs == nil || len(in.Balancers) == 0 || !network.IsOwn(private) {
		return haproxycfg.Plan{}, false
	}
	return in.HAProxy.ProposeBridge(in.host(), in.Balancers), true
}

// JudgeBridge returns what the plan of PlanBridge says against haproxy.cfg as it is. Lines that admit a former member matter
// even if no bridge runs: its address may now belong to a stranger, who could pose as any client.
func (in Installation) JudgeBridge(p haproxycfg.Plan) (found []view.Finding) {
	name, keepsAddress := in.Config.Node.ID, in.Config.Bridge.ClientAddress != config.ClientAddressLost
	switch {
	case in.BridgeInUse && (p.Bridge.LacksBind || p.Bridge.LacksHeader && keepsAddress):
		fact := fmt.Sprintf("not all other balancers can relay clients to %s: its haproxy.cfg lacks lines for the bridge", name)
		found = append(found, in.warn(view.BridgeLines, fact, runSetup).WithRepair(view.RepairBridgeLines))
	case len(p.Bridge.Strangers) > 0:
		fact := fmt.Sprintf("haproxy.cfg on %s still accepts the PROXY protocol from %s, which is no balancer of this cluster", name, p.Bridge.Strangers[0])
		found = append(found, in.warn(view.BridgeLines, fact, runSetup).WithRepair(view.RepairBridgeLines))
	}
	if in.BridgeInUse && keepsAddress && len(p.Rules) > 0 {
		fact := fmt.Sprintf("in haproxy.cfg on %s, %s", name, haproxycfg.MisjudgedClients)
		found = append(found, in.warn(view.BridgeRules, fact, `change them as "sudo buoy doctor" there shows, and reload HAProxy`))
	}
	return found
}
