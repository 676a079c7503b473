package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

// members examines all other known members, with the secret on this disk, and adds what this node's daemon reports
// about the cluster.
func (d *doctor) members(ctx context.Context) []Finding {
	const check = "members"
	status, statusErr := d.status()
	addresses := d.others(status)
	secrets, err := wiring.Secrets(d.Config)
	var all []member
	var found []Finding
	switch {
	case err != nil:
		found = append(found, skipped(check, "none answers without a valid secret"))
	case len(addresses) > 0:
		if all, err = d.askAll(ctx, addresses, secrets, statusErr != nil); err != nil {
			found = append(found, wrong(check, err, seeLog))
		}
	case noDaemon(statusErr):
		found = append(found, skipped(check, "none is known: peers is empty, and the daemon does not run"))
	}
	for _, m := range all {
		found = append(found, m.found...)
	}
	found = append(found, d.priorities(all)...)
	return append(found, d.cluster(status, statusErr, all)...)
}

// member is another member and the findings about it.
type member struct {
	fsm.Member // only the address if it does not answer
	found      []Finding
}

func (m member) hasProblem() bool {
	return slices.ContainsFunc(m.found, func(f Finding) bool { return f.State == Problem })
}

// others returns the addresses of all other members that are not switched off, from the configuration and the cluster.
func (d *doctor) others(status view.Status) []string {
	all := wiring.Addresses(d.Config.Peers)
	skip := wiring.Addresses([]netip.AddrPort{d.Config.Node.Advertise, d.Config.Node.Listen})
	for _, m := range status.Members {
		switch {
		case m.Off:
			skip = append(skip, m.Address)
		case m.ID != status.Self:
			all = append(all, m.Address)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return slices.Contains(skip, a) })
}

// askAll examines all members at the same time. It authenticates as a member, and listens on a port of its own.
// notRunning is true if this node's daemon does not answer.
func (d *doctor) askAll(ctx context.Context, addresses []string, secrets peernet.Secrets, notRunning bool) ([]member, error) {
	identity, err := peernet.NewIdentity(secrets, d.Config.Cluster, "doctor-"+d.Config.Node.ID)
	if err != nil {
		return nil, err
	}
	port, err := peernet.Listen(ctx, peernet.Config{Listen: "127.0.0.1:0", Identity: identity})
	if err != nil {
		return nil, err
	}
	defer func() { _ = port.Close() }() // never fails
	peers := api.NewPeers(port.DialAPI)
	defer peers.Close()
	all := make([]member, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() { all[i] = d.ask(ctx, peers, address, notRunning) })
	}
	wg.Wait()
	return all, nil
}

// ask compares the member at address with this node.
func (d *doctor) ask(ctx context.Context, peers *api.Peers, address string, notRunning bool) member {
	c, err := peers.Probe(ctx, "", address)
	var seen view.Status
	if err == nil {
		seen, err = peers.Status(ctx, "", address)
	}
	if err != nil {
		text := err.Error()
		if !strings.Contains(text, address) {
			text = address + ": " + text
		}
		f := problem("member", d.memberRemedy(err, address), "%s", text)
		if notRunning && errors.Is(err, syscall.ECONNREFUSED) {
			f.State = Warning // perhaps no daemon has been started yet
		}
		return member{fsm.Member{Address: address}, []Finding{f}}
	}
	name := "member " + c.Member.Name
	found := d.differences(name, c.Member, seen)
	own, _ := d.drift() // 0 if unknown
	if ahead := time.Until(seen.Time); ahead.Abs() > hostcheck.ClockSlack && own.Abs() <= hostcheck.ClockSlack {
		found = append(found, problem(name, "on the machine whose clock is wrong, "+hostcheck.ClockRemedy,
			"its clock is %v %s ours", ahead.Abs().Round(time.Second), hostcheck.DescribeOffset(ahead)))
	}
	if found == nil {
		found = append(found, fine(name, "answers at %s, and agrees", address))
	}
	return member{c.Member, found}
}

// memberRemedy returns what to do about a member that could not be asked.
func (d *doctor) memberRemedy(err error, address string) string {
	at, _ := netip.ParseAddrPort(address) // cannot fail: the address was checked before
	switch {
	case is[tls.RecordHeaderError](err):
		return "add the port of that member's node.listen to peers"
	case is[x509.UnknownAuthorityError](err) && d.Config.TLS != nil:
		return "use one tls.ca_file on all members"
	case is[x509.UnknownAuthorityError](err):
		return fmt.Sprintf("use one secret and one cluster: on all members; compare: sudo sha256sum %s", d.Config.SecretFile)
	case is[x509.CertificateInvalidError](err):
		return "on the machine whose clock is wrong, " + hostcheck.ClockRemedy
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("on %s: systemctl start buoy", at.Addr())
	}
	return fmt.Sprintf("allow TCP port %d to %s; there: systemctl status buoy", at.Port(), at.Addr())
}

// differences returns the settings in which a member differs from this node, but must not or should not.
func (d *doctor) differences(name string, m fsm.Member, seen view.Status) []Finding {
	own := wiring.Member(d.Config, "", "", d.Version)
	var found []Finding
	differs := func(key, theirs, ours string) {
		remedy := fmt.Sprintf("set the same %s in %s on all members, then restart one daemon after the other", key, d.Path)
		found = append(found, problem(name, remedy, "%s differs: %s there, %s here", key, theirs, ours))
	}
	if timing := cluster.Timing(d.Config.Timing).String(); m.Timing != timing {
		differs("timing", m.Timing, timing)
	}
	theirs, ours := ipsOf(seen), fmt.Sprint(slices.SortedFunc(slices.Values(d.Config.FloatingIPs), netip.Addr.Compare))
	if m.Role == own.Role && m.Role == fsm.RoleBalancer && theirs != ours { // a witness shows those of the others
		differs("floating_ips", theirs, ours)
	}
	if found == nil && m.Role == own.Role && m.ConfigDigest != own.ConfigDigest {
		differs("provider", "another kind or verify_interval", d.Config.Provider.Kind+" every "+d.Config.Provider.VerifyInterval.String())
	}
	if m.Name == own.Name {
		found = append(found, problem(name, "give each its own node.id in "+d.Path, "%s has the name of this node", m.Address))
	}
	if m.Version != own.Version {
		found = append(found, warning(name, "install the newer of the two releases on both machines",
			"it runs release %s, and this one is %s", m.Version, own.Version))
	}
	return found
}

// ipsOf returns the floating IPs in a member's configuration, sorted.
func ipsOf(s view.Status) string {
	var ips []netip.Addr
	for _, a := range s.Addresses {
		ips = append(ips, a.IP)
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return fmt.Sprint(ips)
}

// priorities warns if the address would stay with this node when its load balancer has no usable backend, because the
// other balancers' priorities are too low.
func (d *doctor) priorities(all []member) []Finding {
	weight, next := 0, 0
	for _, c := range d.Config.Checks {
		if c.HAProxy != nil {
			weight = min(weight, c.HAProxy.SoftWeight)
		}
		if c.HTTP != nil {
			weight = min(weight, c.HTTP.SoftWeight)
		}
	}
	for _, m := range all {
		if m.Role == fsm.RoleBalancer {
			next = max(next, m.Priority)
		}
	}
	if own := d.Config.Priority; next == 0 || weight == 0 || own == 255 || own+weight < next {
		return nil
	}
	return []Finding{warning("priorities", fmt.Sprintf("keep the priorities less than %d apart", -weight),
		"%d here, at most %d elsewhere: when only this node has lost its backends, soft_weight %d does not move the address",
		d.Config.Priority, next, weight)}
}

// cluster returns the problems and warnings that this node's daemon reports, except those already found for single
// members.
func (d *doctor) cluster(s view.Status, err error, all []member) []Finding {
	const check = "cluster"
	switch absent := noDaemon(err); {
	case absent && d.started():
		return []Finding{warning(check, "systemctl start buoy", "the daemon of this node has run before, but does not run now")}
	case absent:
		return []Finding{skipped(check, "the daemon does not run yet")}
	case err != nil:
		return []Finding{wrong(check, err, "journalctl -u buoy")}
	case len(s.Members) == 0 && d.Config.BootstrapExpect > 0:
		return []Finding{warning(check, "see what it waits for: buoy status", "the daemon runs, and waits to form a cluster")}
	case len(s.Members) == 0:
		return []Finding{warning(check, "buoy init on the first node; on the others buoy join ADDR, with the address of a member",
			"the daemon runs, but is not in a cluster")}
	}
	var found []Finding
	for i, p := range s.Problems {
		if d.reported(p, s, all) {
			continue
		}
		f := d.shared(check, Problem, p)
		f.Remedy = cmp.Or(p.Remedy, remedyOf(p, s))
		// While `buoy status` exits with 1, the worst one is a problem in any case.
		if p.Health == view.HealthWarning && (i > 0 || s.CountUnsettled() == 0) {
			f.State = Warning
		}
		found = append(found, f)
	}
	if found == nil {
		found = append(found, fine(check, "%s; voters: %s", s.Headline(), s.VotersText()))
	}
	return found
}

// remedyOf returns where to look after a problem without a remedy of its own.
func remedyOf(p view.Finding, s view.Status) string {
	if p.Member != "" && p.Member != s.Self {
		return "on " + p.Member + ": sudo buoy doctor"
	}
	return seeLog
}

// noDaemon reports whether err, returned by d.status, means that no daemon is running.
func noDaemon(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// reported reports whether another finding already covers a problem that the daemon reports.
func (d *doctor) reported(p view.Finding, s view.Status, all []member) bool {
	if p.Code == view.FailedCheck && p.Member == s.Self {
		return slices.ContainsFunc(d.checkup().found, func(f Finding) bool { return f.State != OK })
	}
	if p.Member == s.Self && d.findsToo(p.Code) {
		return true
	}
	return slices.ContainsFunc(all, func(m member) bool {
		known, _ := s.Member(p.Member)
		return m.hasProblem() && (p.Code == view.Differs || p.Code == view.Unanswered && known.Address == m.Address)
	})
}

// findsToo reports whether the doctor's own examinations cover the daemon's findings about this machine with this code. They are
// newer than the daemon's. Only the other bridges know whether HAProxy has read the bridge's lines.
func (d *doctor) findsToo(code view.Code) bool {
	if code == view.BridgeLines {
		lines, _ := d.bridgeLines()
		return slices.ContainsFunc(lines, func(f Finding) bool { return f.Code == code })
	}
	return slices.Contains([]view.Code{
		view.Disk, view.Clock, view.Certificate, view.PortsChanged, view.HAProxyLines, view.BridgeRules, view.BridgeStopped, view.AddressMissing,
	}, code)
}
