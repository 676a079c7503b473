package hostcheck

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrp"
)

// adviceRunSetup is the remedy of each finding that `buoy setup` repairs by changing a file.
var adviceRunSetup = remedy.Advise("repair that there: %s", remedy.Setup)

// Installation is the current state of what `buoy setup` has arranged on a machine. People and tools may have changed it
// since.
type Installation struct {
	Config *config.Config
	// LocalAddrs has the local address at which the clients of each floating IP arrive; nil if that is not known.
	LocalAddrs []netip.Addr
	// HAProxy is the process that the health checks query. It is nil if HAProxy does not run, or if its file cannot be read.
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

// IsUnitEnabled reports whether systemd starts a unit at each boot. root is "" except in tests.
func IsUnitEnabled(root, unit string) bool {
	_, err := os.Lstat(root + "/etc/systemd/system/multi-user.target.wants/" + unit)
	return err == nil
}

// AddressUnit returns the unit that gives a machine the floating IP ip at each boot.
func AddressUnit(ip netip.Addr) string { return fmt.Sprintf("buoy-address@%s.service", ip) }

// MissingAddress returns the finding that member lacks the address local, at which the clients of the floating IP ip arrive.
func MissingAddress(member string, ip, local netip.Addr) view.Finding {
	if local != ip {
		const format = "the clients of %s arrive at the anchor address %s, which is on no interface of {subject}"
		return view.NewSharedFinding(view.AddressMissing, member, format, ip, local).At(ip).
			Advise("add it there: %s. Make sure that each boot does so too", remedy.Commandf("sudo ip address add %s/16 dev eth0", local))
	}
	// The unit stays active when something removes the address, so starting it would do nothing.
	command := "sudo systemctl restart buoy-address@" + ip.String()
	if !IsUnitEnabled("", AddressUnit(ip)) {
		command = fmt.Sprintf("sudo systemctl enable buoy-address@%s && %s", ip, command)
	}
	return view.NewSharedFinding(view.AddressMissing, member, "%s is on no interface of {subject}, which [needs|need] it at all times", ip).
		Advise("add it there: %s", remedy.Command(command)).At(ip).WithRepair(view.RepairAddress)
}

// StoppedBridge returns the finding that the bridge on member is enabled, and does not run.
func StoppedBridge(member string) view.Finding {
	return view.NewSharedFinding(view.BridgeStopped, member, "the bridge on {subject} is enabled, but does not run").WithRepair(view.RepairStartBridge).
		Advise("start it there: %s. If it stops again, read its log: %s",
			remedy.Command("sudo systemctl start buoy-bridge"), remedy.Command("journalctl -u buoy-bridge"))
}

// FindForgottenKeepalived returns a finding if keepalived would compete with buoy for a floating IP on the machine of member, now or
// after a reboot. During a pause, keepalived may be in charge, and only a member with a leader knows of a pause. root is "" except in tests.
func FindForgottenKeepalived(root, member string, status view.Diagnosis) []view.Finding {
	if status.Paused != nil || status.Raft.Leader == "" || status.ReplaysLog {
		return nil
	}
	var ips []netip.Addr
	for _, a := range status.Addresses {
		ips = append(ips, a.IP)
	}
	k, found := vrrp.FindCompetitor(root, ips)
	if !found {
		return nil
	}
	const runs = "keepalived is running or enabled on {subject}, "
	disable := remedy.Commandf("sudo systemctl disable --now %s", cmp.Or(k.Unit, vrrp.UsualUnit))
	if !k.IsOnlyListed {
		f := view.NewSharedFinding(view.Keepalived, member, runs+"and its configuration has %s too", k.IP)
		return []view.Finding{f.Advise("turn it off there: %s", disable)}
	}
	f := view.NewSharedFinding(view.Keepalived, member,
		runs+"and may move %s too. buoy sees that address only in setup's list, %s", k.IP, vrrp.ListPath)
	return []view.Finding{f.Advise("if keepalived still moves the address, perhaps by a script, turn keepalived off "+
		"there: %s. Otherwise delete the list there: %s", disable, remedy.Commandf("sudo rm %s", vrrp.ListPath))}
}

// HAProxyHost returns this machine's addresses in the form that package haproxycfg takes.
func (in Installation) HAProxyHost() haproxycfg.Host {
	host := haproxycfg.Host{
		Private: in.Config.Node.Advertise.Addr(), LocalAddrs: in.LocalAddrs, Ports: in.Config.Ports,
		OnOtherInterfaces: in.Config.ListOtherIPs(), OnOwnNetwork: in.Config.Provider.Layer2 != nil,
		Inherited: vrrp.ListMigrated(), CanOpenSocket: func(string) bool { return true },
	}
	if len(in.LocalAddrs) == len(in.Config.FloatingIPs) {
		host.FloatingIPs = in.Config.FloatingIPs
	}
	return host
}

// findHAProxyCheck returns the first check of HAProxy in the configuration, or nil if there is no such check.
func (in Installation) findHAProxyCheck() *config.HAProxyCheck {
	for _, c := range in.Config.Checks {
		if c.HAProxy != nil && !c.Reverse {
			return c.HAProxy
		}
	}
	return nil
}

// CompareWithCheck returns a finding if haproxy.cfg no longer matches the ports or the health check in buoy.yaml. It
// reports only what is certain: operators arrange HAProxy in many ways, and a false warning that never ends would hide
// real warnings.
func (in Installation) CompareWithCheck() []view.Finding {
	check := in.findHAProxyCheck()
	if in.HAProxy == nil || check == nil {
		return nil
	}
	monitor, err := url.Parse(check.Monitor)
	if err != nil {
		return nil // Package config has checked the URL.
	}
	name := in.Config.Node.ID
	if served, moved := in.findMovedPorts(monitor); moved {
		f := view.NewSharedFinding(view.PortsChanged, name, "HAProxy on {subject} now serves clients at %s, but buoy.yaml has %s",
			haproxycfg.DescribePorts(served, ", "), haproxycfg.DescribePorts(in.configuredPorts(monitor), ", "))
		if omitted := haproxycfg.DescribeOmittedPorts(in.HAProxy.ListOmittedPorts(in.HAProxyHost())); omitted != "" {
			f = f.AddSentence("HAProxy has more ports, but %s", omitted)
		}
		f = f.Advise("if that is intended, %s to update buoy.yaml; otherwise correct the bind lines in haproxy.cfg", adviceRunSetup)
		return []view.Finding{f.WithRepair(view.RepairPorts)}
	}
	var lost []string
	addedBySetup := strings.HasSuffix(check.Socket, "/"+haproxycfg.SocketName)
	if (addedBySetup || in.Cause == fsm.CauseSocket) && !in.HAProxy.HasSocket(check.Socket) {
		lost = append(lost, "stats socket "+check.Socket)
	}
	// Without its monitor-uri, HAProxy passes the check to the site, which may answer 200 to any path.
	isForBuoy := check.MonitorOptional == healthcheck.TolerateAll || monitor.Path == config.MonitorPath
	if isForBuoy && monitor.Path != "" && !in.HAProxy.Mentions(monitor.Path) {
		lost = append(lost, "monitor-uri "+monitor.Path)
	}
	if len(lost) == 0 {
		return nil
	}
	f := view.NewSharedFinding(view.HAProxyLines, name, "haproxy.cfg on {subject} lacks lines that buoy needs to check HAProxy: %s", strings.Join(lost, ", "))
	return []view.Finding{f.WithAdvice(adviceRunSetup).WithRepair(view.RepairHAProxyLines)}
}

// configuredPorts returns the clients' ports of buoy.yaml, and the port of the monitor URL if the check fails there.
func (in Installation) configuredPorts(monitor *url.URL) []uint16 {
	ports := slices.Clone(in.Config.Ports)
	if port := haproxycfg.MonitorPort(monitor); in.Cause == fsm.CauseDataPath && port > 0 && !slices.Contains(ports, port) {
		ports = append(ports, port)
	}
	return ports
}

// findMovedPorts returns the ports at which HAProxy serves clients, and whether they have replaced a port of buoy.yaml.
func (in Installation) findMovedPorts(monitor *url.URL) (served []uint16, moved bool) {
	served, unbound := in.HAProxy.ComparePorts(in.HAProxyHost(), in.configuredPorts(monitor))
	isNew := func(port uint16) bool { return !slices.Contains(in.Config.Ports, port) }
	monitorGone := in.Cause == fsm.CauseDataPath && slices.Contains(unbound, haproxycfg.MonitorPort(monitor))
	return served, len(served) > 0 && len(unbound) > 0 && (monitorGone || slices.ContainsFunc(served, isNew))
}

// ListClientPorts returns the first and the last port of each range at which HAProxy serves the clients of the floating IPs. It
// reports false if they cannot be known.
func (in Installation) ListClientPorts() (ranges [][2]uint16, known bool) {
	if in.HAProxy == nil || in.LocalAddrs == nil {
		return nil, false
	}
	return in.HAProxy.ListClientPorts(in.HAProxyHost())
}

// ListUnbridgedPorts returns the clients' ports at which HAProxy cannot listen at the private address. It returns nil
// with layer2, where no member connects there.
func (in Installation) ListUnbridgedPorts() []uint16 {
	if in.HAProxy == nil || in.LocalAddrs == nil || in.Config.Provider.Layer2 != nil {
		return nil
	}
	return in.HAProxy.ListUnbridgedPorts(in.HAProxyHost())
}

// JudgeBridge returns how well haproxy.cfg serves the bridge. It reports false if that cannot be known.
func (in Installation) JudgeBridge() (haproxycfg.BridgeState, bool) {
	private := in.Config.Node.Advertise.Addr()
	if in.HAProxy == nil || in.LocalAddrs == nil || len(in.Balancers) == 0 || !network.IsOwn(private) {
		return haproxycfg.BridgeState{}, false
	}
	return in.HAProxy.JudgeBridge(in.HAProxyHost(), in.Balancers)
}

// CheckBridge returns the findings that follow from the result of JudgeBridge. Lines that admit a former member are
// reported even if no bridge runs, because that member's address may now belong to a stranger, who could pose as any
// client.
func (in Installation) CheckBridge(state haproxycfg.BridgeState) (found []view.Finding) {
	name := in.Config.Node.ID
	awaitsPartner := in.Config.Pair && len(in.Balancers) == 1 // The replacement may need the lines in a minute.
	keepsAddress := in.Config.Bridge.ClientAddress != config.ClientAddressLost
	lacksLines := state.LacksBind || (state.LacksHeader && keepsAddress)
	switch {
	case in.BridgeInUse && lacksLines:
		f := view.NewSharedFinding(view.BridgeLines, name, "haproxy.cfg on {subject} lacks lines for the bridge").Because("lacks lines")
		found = append(found, f.WithAdvice(adviceRunSetup).WithRepair(view.RepairBridgeLines))
	case len(state.Strangers) > 0 && !awaitsPartner:
		const format = "haproxy.cfg on {subject} still accepts the PROXY protocol from %s, which is not a balancer of this cluster"
		f := view.NewSharedFinding(view.BridgeLines, name, format, state.Strangers[0]).Because("stranger")
		found = append(found, f.WithAdvice(adviceRunSetup).WithRepair(view.RepairBridgeLines))
	}
	if in.BridgeInUse && keepsAddress && state.MisjudgesClients {
		f := view.NewSharedFinding(view.BridgeRules, name, "in haproxy.cfg on {subject}, "+haproxycfg.MisjudgedClients)
		found = append(found, f.Advise("change them, and reload HAProxy. To see how, run there: %s", remedy.Doctor))
	}
	return found
}
