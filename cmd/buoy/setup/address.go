package setup

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// chooseAddresses returns the floating IPs that buoy is to manage.
func (s *Setup) chooseAddresses(ctx context.Context, m *facts, a *account) ([]assigner.Address, error) {
	usable := slices.DeleteFunc(slices.Clone(a.addresses), func(x assigner.Address) bool { return !x.Here || x.Blocked })
	if len(s.IPs) > 0 {
		return named(usable, s.IPs, m)
	}
	if len(usable) == 0 {
		return nil, noAddress(m, a.addresses)
	}
	// Those that are here come first, and an IPv4 address before its IPv6 companion.
	slices.SortStableFunc(usable, func(x, y assigner.Address) int { return order(x, m) - order(y, m) })
	var lines []string
	for _, x := range usable {
		lines = append(lines, fmt.Sprintf("%s, %s", x.IP, whereabouts(x, m)))
	}
	i, err := s.chooseLine(ctx, "Which address should buoy manage?", lines, "--ip")
	if err != nil {
		return nil, err
	}
	return usable[i : i+1], nil
}

// order sorts addresses by how likely they are meant.
func order(a assigner.Address, m *facts) int {
	switch a.Holder {
	case m.place.Instance:
		return 0
	case "":
		return 1
	}
	return 2
}

func whereabouts(a assigner.Address, m *facts) string {
	switch a.Holder {
	case m.place.Instance:
		return "here"
	case "":
		return "free"
	}
	return "at " + m.cloud.Noun + " " + a.Holder
}

// named returns the addresses of --ip.
func named(usable []assigner.Address, ips []netip.Addr, m *facts) (all []assigner.Address, err error) {
	for _, ip := range ips {
		i := slices.IndexFunc(usable, func(a assigner.Address) bool { return a.IP == ip })
		if i < 0 {
			return nil, fmt.Errorf("--ip: %s is not available to this %s", ip, m.cloud.Noun)
		}
		all = append(all, usable[i])
	}
	return all, nil
}

// noAddress says why there is none to choose.
func noAddress(m *facts, all []assigner.Address) error {
	err := fmt.Errorf("this account has no floating IP in %s", m.place.Region)
	var elsewhere []string
	for _, a := range all {
		if !a.Here {
			elsewhere = append(elsewhere, fmt.Sprintf("%s is in %s", a.IP, a.Region))
		}
	}
	if elsewhere != nil {
		err = fmt.Errorf("%w (%s, and cannot leave it)", err, strings.Join(elsewhere, ", "))
	}
	return remedy.Add(err, "create one in %s's console, then try again", m.cloud.Title)
}

// mayTake finds out who has the address. If that is a member of a cluster, this machine should join it. If it is any other
// machine, the operator decides.
func (s *Setup) mayTake(ctx context.Context, m *facts, a *account, x assigner.Address) error {
	switch x.Holder {
	case m.place.Instance:
		s.say("The floating IP %s is here. buoy will keep it on a healthy balancer.", x.IP)
		return nil
	case "":
		s.say("The floating IP %s is free. buoy will move it here.", x.IP)
		return nil
	}
	holder := a.machine(ctx, x.Holder)
	if !s.TakeOver {
		if err := s.findCluster(ctx, x.IP, holder); err != nil {
			return err
		}
	}
	s.say("%s is at %s %s (%s). buoy will move it here,\nwhich cuts the connections of its clients.",
		x.IP, m.cloud.Noun, x.Holder, holder.Name)
	return s.goOn(ctx, "Continue?", false)
}

// findCluster returns an error if the machine that has ip runs buoy.
func (s *Setup) findCluster(ctx context.Context, ip netip.Addr, holder assigner.Instance) error {
	defer s.notice("asking %s whether it runs buoy", holder.Name)()
	for _, at := range holder.Addresses {
		if !config.IsPrivate(at) || at == ip {
			continue
		}
		member := netip.AddrPortFrom(at, config.DefaultPort).String()
		if name, cluster, err := peernet.Identify(ctx, member); err == nil {
			return adviseJoin(fmt.Errorf("%s is at %s, which is in cluster %s", ip, name, cluster), member)
		}
	}
	return nil
}
