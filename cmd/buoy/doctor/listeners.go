package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

// examineListeners examines whether the load balancer listens on the clients' ports: at the local address of each
// floating IP, even if another node holds the IP now, and at the address where the other members connect. The output
// calls this examination "arrival".
func (d *doctor) examineListeners(ctx context.Context) []Finding {
	var found []Finding
	defaults := d.listDefaultPorts()
	if c := d.Config; len(defaults) > 0 {
		found = append(found, d.describeDefaultPorts(defaults))
	} else if len(c.Ports) == 0 && c.Node.Role != config.RoleWitness && (c.Provider.Cloud != nil || c.RestartGrace > 0) {
		found = append(found, newWarning("arrival", "set them in "+d.Path+", such as ports: [80, 443]",
			"the ports on which clients connect are not known: neither ports nor the URL of a check names one"))
	}
	if d.Config.Provider.Cloud != nil { // Only with a cloud is the local address of a floating IP known.
		bound := d.findBoundPorts(ctx)
		for _, ip := range d.Config.FloatingIPs {
			for _, f := range d.examineLocalAddr(ctx, ip, bound) {
				found = append(found, f.about(ip))
			}
		}
	}
	return slices.Concat(found, d.examineAdvertisedAddr(ctx), d.examineSitePorts(len(defaults) > 0))
}

// examineSitePorts warns if the ports in buoy.yaml differ from those at which HAProxy serves clients. By default these ports come
// from the URLs of the health checks. A frontend with only a monitor-uri may answer there, even while the site is down.
// findsPorts says that the daemon adds the ports that clients use.
func (d *doctor) examineSitePorts(findsPorts bool) []Finding {
	in, ports := d.installation(), d.Config.Ports
	if in.err != nil || len(ports) == 0 || len(in.CompareWithCheck()) > 0 {
		return nil // examineBridge or examineHAProxyConfig says why.
	}
	haproxy := in.HAProxy
	if _, known := in.ListClientPorts(); !known {
		return nil // A bind line may have any port, so another list of ports would be a guess.
	}
	proposed, omitted := haproxy.ListProposedPorts(in.HAProxyHost())
	if len(proposed) == 0 {
		return []Finding{newWarning("arrival", "see which frontend is disabled, or has no servers; if it binds to a host name or an interface, list its port under `ports`",
			"HAProxy serves no clients: in %s, port %s only answers the check", haproxy.Path, haproxycfg.FormatPorts(ports))}
	}
	isNamed := func(port uint16) bool { return slices.Contains(ports, port) }
	served, unbound := haproxy.ComparePorts(in.HAProxyHost(), ports)
	unnamed := slices.DeleteFunc(served, isNamed)
	var harm string
	switch {
	case findsPorts && len(unbound) == 0:
		return nil
	case !slices.ContainsFunc(proposed, isNamed) && !slices.ContainsFunc(omitted, isNamed):
		harm = "it would not notice that the site is down"
	case len(unbound) > 0:
		harm = "it takes the lack of " + haproxycfg.DescribePorts(unbound, " and ") + " for a fault"
	case len(unnamed) > 0 && len(ports) < limits.MaxPorts:
		harm = "the address would not move if HAProxy lost " + haproxycfg.DescribePorts(unnamed, " or ")
	default:
		return nil
	}
	sites := haproxycfg.FormatPorts(proposed)
	f := newWarning("arrival", fmt.Sprintf("unless that is intended, write `ports: [%s]` in %s, which this offers to do: %q", sites, d.Path, "sudo buoy setup"),
		"HAProxy serves clients at port %s, but buoy tests port %s: %s", sites, haproxycfg.FormatPorts(ports), harm)
	f.Repair = view.RepairPortList
	return []Finding{f}
}

// findBoundPorts returns the clients' ports that have a bind of their own at some floating IP. The service at such a
// port is not meant for the other floating IPs.
func (d *doctor) findBoundPorts(ctx context.Context) (bound []uint16) {
	provider, err := d.provider()
	if err != nil {
		return nil // examineProvider reports the error.
	}
	localAddrs := slices.Clone(d.Config.FloatingIPs)
	if t, ok := provider.(assigner.Translator); ok {
		for i, ip := range localAddrs {
			if localAddrs[i], _, err = t.LocalAddr(ctx, ip); err != nil {
				return nil // examineLocalAddr reports the error.
			}
		}
	}
	sockets, err := network.OpenSockets()
	if err != nil {
		return nil
	}
	defer sockets.Close()
	isBound := func(listener netip.Addr) bool { return listener.IsValid() && !listener.IsUnspecified() }
	listeners, _ := sockets.FindListeners(localAddrs, d.Config.Ports) // After an error, each port is tested everywhere.
	for _, port := range d.Config.Ports {
		if slices.ContainsFunc(listeners[port], isBound) {
			bound = append(bound, port)
		}
	}
	return bound
}

// examineLocalAddr examines whether this machine has the local address of ip, and whether the load balancer listens
// there. bound is the result of findBoundPorts.
func (d *doctor) examineLocalAddr(ctx context.Context, ip netip.Addr, bound []uint16) []Finding {
	const check = "arrival"
	provider, err := d.provider()
	if err != nil {
		return nil // examineProvider reports the error.
	}
	local, anchor := ip, false
	if t, ok := provider.(assigner.Translator); ok {
		local, anchor, err = t.LocalAddr(ctx, ip)
		if err != nil {
			return []Finding{newSkipped(check, "cannot find the local address: "+err.Error())}
		}
	}
	switch {
	case (local == ip || anchor) && !network.IsOwn(local):
		return []Finding{d.convertFinding(check, hostcheck.MissingAddress(d.Config.Node.ID, ip, local))}
	case local == ip, anchor:
		return d.examineFrontends(ctx, ip, local, bound)
	}
	if _, replaces := provider.(assigner.PublicAddresser); replaces { // No machine of such a cloud has an anchor address.
		return d.examineFrontends(ctx, ip, local, bound)
	}
	custom := newOK(check, "packets to %s arrive at the public address %s: this %s has no anchor address, as with a custom image",
		ip, local, clouds.Of(d.Config.Provider.Kind).Noun)
	return append([]Finding{custom}, d.examineFrontends(ctx, ip, local, bound)...)
}

// examineFrontends examines whether the load balancer listens on the clients' ports at local, the local address of ip.
func (d *doctor) examineFrontends(ctx context.Context, ip, local netip.Addr, bound []uint16) []Finding {
	const check = "arrival"
	var found []Finding
	for _, port := range d.Config.Ports {
		switch at := netip.AddrPortFrom(local, port).String(); {
		case canConnect(ctx, at):
			found = append(found, newOK(check, "%s listens at %s, where packets to %s arrive", d.describeBalancer(), at, ip))
		case slices.Contains(bound, port):
			// The port belongs to another floating IP.
		case !d.passesAnyCheck():
			return []Finding{newSkipped(check, d.describeBalancer()+" does not pass its check, so its ports were not tested")}
		default:
			found = append(found, newProblem(check, d.listenRemedy(at), "%s does not listen at %s, where packets to %s arrive", d.describeBalancer(), at, ip))
		}
	}
	if len(found) == 0 && len(bound) > 0 {
		fact := fmt.Sprintf("%s does not listen at %s, only at other floating IPs", d.describeBalancer(), ip)
		return []Finding{newSkipped(check, fact)}
	}
	return found
}

// examineAdvertisedAddr examines whether the load balancer listens on the clients' ports at the address of
// node.advertise. The other members probe it there while the daemon restarts. If it does not answer, a slow restart moves
// the addresses.
func (d *doctor) examineAdvertisedAddr(ctx context.Context) []Finding {
	node := d.Config.Node
	switch own := network.IsOwn(node.Advertise.Addr()); {
	case d.Config.RestartGrace == 0:
		return nil
	case !own && node.Listen.Addr() == node.Advertise.Addr():
		return nil // examinePorts reports the missing address.
	case !own:
		return []Finding{newWarning("arrival", "unless a router translates it, set node.advertise to an address that this shows: \"ip address\"",
			"node.advertise %s is on no interface of this machine", node.Advertise.Addr())}
	}
	var found []Finding
	for _, port := range d.Config.Ports {
		at := netip.AddrPortFrom(node.Advertise.Addr(), port).String()
		if !canConnect(ctx, at) && d.passesAnyCheck() && !slices.Contains(d.installation().ListUnbridgedPorts(), port) {
			found = append(found, newWarning("arrival", d.listenRemedy(at),
				"%s does not listen at %s, where the other members check it while the daemon restarts", d.describeBalancer(), at))
		}
	}
	return found
}

// passesAnyCheck reports whether at least one health check of this node has passed.
func (d *doctor) passesAnyCheck() bool {
	return slices.ContainsFunc(d.healthResults().found, func(f Finding) bool { return f.State == OK })
}

// checksHAProxy reports whether the configuration has a haproxy check.
func (d *doctor) checksHAProxy() bool {
	return slices.ContainsFunc(d.Config.Checks, func(c config.Check) bool { return c.HAProxy != nil })
}

// describeBalancer returns what the findings call the load balancer on this machine.
func (d *doctor) describeBalancer() string {
	if d.checksHAProxy() {
		return "HAProxy"
	}
	return "the load balancer"
}

// listenRemedy returns what to do if the load balancer does not listen at the address at. The remedy also mentions the
// key ports, because the port may be one that only a health check uses.
func (d *doctor) listenRemedy(at string) string {
	remedy := fmt.Sprintf(`if clients use that port, add "bind %s" to the frontend in haproxy.cfg, with the word transparent and the `+
		`options of that port's other bind line, such as ssl and crt, then: "systemctl reload haproxy"`, at)
	if !d.checksHAProxy() {
		remedy = "make it listen there too"
	}
	return remedy + "; or, if clients do not use that port, list only the ports that they use under `ports` in " + d.Path
}

// canConnect reports whether a TCP connection to address succeeds within a second.
func canConnect(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return network.Connect(ctx, address) == nil
}
