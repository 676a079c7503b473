package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/network"
)

// arrival checks that the load balancer listens on the clients' ports: where the cloud delivers the packets for each
// floating IP, even if another node holds it now, and where the other members connect.
func (d *doctor) arrival(ctx context.Context) []Finding {
	var found []Finding
	if c := d.Config; len(c.Ports) == 0 && c.Node.Role != config.RoleWitness && (c.Provider.Cloud != nil || c.RestartGrace > 0) {
		found = append(found, warning("arrival", "set them in "+d.Path+", such as ports: [80, 443]",
			"the ports on which clients connect are not known: neither ports nor the URL of a check names one"))
	}
	if d.Config.Provider.Cloud != nil { // otherwise it is not known where packets arrive
		for _, ip := range d.Config.FloatingIPs {
			found = append(found, d.arrivalOf(ctx, ip)...)
		}
	}
	return append(append(found, d.restart(ctx)...), d.sites()...)
}

// sites compares the clients' ports with those of haproxy.cfg. By default, ports are those of the URLs that the checks ask:
// a frontend that has only a monitor-uri answers there, whatever happens to the clients.
func (d *doctor) sites() []Finding {
	in := d.installation()
	if in.unknown != nil || len(d.Config.Ports) == 0 || len(in.CompareWithCheck()) > 0 {
		return nil // d.bridge or d.haproxyConfig says why.
	}
	haproxy, arrival := in.HAProxy, in.LocalAddrs
	sites := haproxy.Propose(haproxycfg.Host{
		Private: d.Config.Node.Advertise.Addr(), LocalAddrs: arrival, Usable: func(string) bool { return true },
	}).Ports
	named := func(port uint16) bool { return slices.Contains(d.Config.Ports, port) }
	switch {
	case slices.ContainsFunc(sites, named):
		return nil
	case len(sites) == 0:
		return []Finding{warning("arrival", "see which frontend is disabled, or has no servers",
			"HAProxy serves no clients: in %s, port %s only answers the check", haproxy.Path, list(d.Config.Ports))}
	}
	return []Finding{warning("arrival", fmt.Sprintf("write `ports: [%s]` in %s", list(sites), d.Path),
		"HAProxy serves clients at port %s, but buoy tests port %s: it would not notice that the site is down", list(sites), list(d.Config.Ports))}
}

// list returns ports as in buoy.yaml.
func list(ports []uint16) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ports), " ", ", "), "[]")
}

func (d *doctor) arrivalOf(ctx context.Context, ip netip.Addr) []Finding {
	const check = "arrival"
	provider, err := d.provider()
	if err != nil {
		return nil // reported by d.cloud
	}
	local, anchor := ip, false
	if t, ok := provider.(assigner.Translator); ok {
		if local, anchor, err = t.LocalAddr(ctx, ip); err != nil {
			return []Finding{skipped(check, "cannot find the local address: "+err.Error())}
		}
	}
	switch {
	case (local == ip || anchor) && !network.IsOwn(local):
		return []Finding{d.shared(check, Problem, hostcheck.MissingAddress(d.Config.Node.ID, ip, local))}
	case local == ip, anchor:
		return d.frontends(ctx, ip, local)
	}
	custom := fine(check, "packets to %s arrive at the public address %s: this %s has no anchor address, as with a custom image",
		ip, local, clouds.Of(d.Config.Provider.Kind).Noun)
	return append([]Finding{custom}, d.frontends(ctx, ip, local)...)
}

// frontends checks that the load balancer listens on the clients' ports at local, where packets for ip arrive.
func (d *doctor) frontends(ctx context.Context, ip, local netip.Addr) []Finding {
	const check = "arrival"
	var found []Finding
	for _, port := range d.Config.Ports {
		switch at := netip.AddrPortFrom(local, port).String(); {
		case accepts(ctx, at):
			found = append(found, fine(check, "%s listens at %s, where packets to %s arrive", d.balancer(), at, ip))
		case !d.serves():
			return []Finding{skipped(check, d.balancer()+" does not pass its check, so its ports were not tested")}
		default:
			found = append(found, problem(check, d.listen(at), "%s does not listen at %s, where packets to %s arrive", d.balancer(), at, ip))
		}
	}
	return found
}

// restart checks that the load balancer listens on the clients' ports at node.advertise's address. Without that, a restart
// of the daemon that takes longer than usual moves the addresses.
func (d *doctor) restart(ctx context.Context) []Finding {
	node := d.Config.Node
	switch own := network.IsOwn(node.Advertise.Addr()); {
	case d.Config.RestartGrace == 0, !own && node.Listen.Addr() == node.Advertise.Addr(): // d.ports says so
		return nil
	case !own:
		return []Finding{warning("arrival", "unless a router translates it, set node.advertise to an address that this shows: ip address",
			"node.advertise %s is on no interface of this machine", node.Advertise.Addr())}
	}
	var found []Finding
	for _, port := range d.Config.Ports {
		if at := netip.AddrPortFrom(d.Config.Node.Advertise.Addr(), port).String(); !accepts(ctx, at) && d.serves() {
			found = append(found, warning("arrival", d.listen(at),
				"%s does not listen at %s, where the other members check it while the daemon restarts", d.balancer(), at))
		}
	}
	return found
}

// certificate examines the certificate that clients get.
func (d *doctor) certificate(ctx context.Context) []Finding {
	const check = "certificate"
	err := hostcheck.CheckCertificates(ctx, d.Config, d.AsRoot.Sites)
	if err == nil {
		err = hostcheck.CheckDefaultCertificate(ctx, d.Config)
	}
	if err == nil {
		return nil
	}
	f := wrong(check, err, "")
	if !errors.Is(err, hostcheck.ErrExpired) {
		f.State = Warning
	}
	return []Finding{f}
}

// serves reports whether any check of this node's service has passed.
func (d *doctor) serves() bool {
	return slices.ContainsFunc(d.checkup().found, func(f Finding) bool { return f.State == OK })
}

// balancer returns how to call the load balancer on this machine.
func (d *doctor) balancer() string {
	if slices.ContainsFunc(d.Config.Checks, func(c config.Check) bool { return c.HAProxy != nil }) {
		return "HAProxy"
	}
	return "the load balancer"
}

// listen returns what to do if the load balancer does not listen there. The port may be that of a check alone.
func (d *doctor) listen(at string) string {
	remedy := bind(at)
	if d.balancer() != "HAProxy" {
		remedy = "make it listen there too"
	}
	return remedy + "; or, if clients use other ports, set those in " + d.Path + ", such as ports: [80, 443]"
}

func bind(at string) string {
	return fmt.Sprintf("add \"bind %s\" to the frontend in haproxy.cfg, then: systemctl reload haproxy", at)
}

func accepts(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return network.Connect(ctx, address) == nil
}
