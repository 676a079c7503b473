package setup

import (
	"cmp"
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
func (s *Setup) chooseAddresses(ctx context.Context, m *machineFacts, a *account) ([]assigner.Address, error) {
	if err := a.checkListed(s.IPs); err != nil {
		return nil, err
	}
	usable := slices.DeleteFunc(slices.Clone(a.addresses), func(x assigner.Address) bool { return !x.Here || x.Blocked })
	if len(s.IPs) > 0 {
		return findNamedAddresses(usable, s.IPs, m)
	}
	if len(usable) == 0 {
		return nil, cmp.Or(a.ipv6Err, explainNoAddress(m, a.addresses))
	}
	// Addresses that are here come first. The sort is stable, so an IPv4 address stays before its IPv6 companion.
	slices.SortStableFunc(usable, func(x, y assigner.Address) int { return rankAddress(x, m) - rankAddress(y, m) })
	var lines []string
	for _, x := range usable {
		lines = append(lines, fmt.Sprintf("%s, %s", x.IP, describeHolder(x, m)))
	}
	i, err := s.promptForChoice(ctx, "Which address should buoy manage?", lines, "--ip")
	if err != nil {
		return nil, err
	}
	return usable[i : i+1], nil
}

// rankAddress returns a lower number the likelier it is that the operator means the address: here, then free, then
// elsewhere.
func rankAddress(a assigner.Address, m *machineFacts) int {
	switch a.Holder {
	case m.place.Instance:
		return 0
	case "":
		return 1
	}
	return 2
}

func describeHolder(a assigner.Address, m *machineFacts) string {
	switch a.Holder {
	case m.place.Instance:
		return "here"
	case "":
		return "free"
	}
	return "at " + m.cloud.Noun + " " + a.Holder
}

// describeInstance returns the machine with this ID in words, with its name if it has one.
func describeInstance(m *machineFacts, id string, machine assigner.Instance) string {
	if machine.Name == id {
		return m.cloud.Noun + " " + id
	}
	return fmt.Sprintf("%s %s (%s)", m.cloud.Noun, id, machine.Name)
}

// findNamedAddresses returns the addresses that --ip names, or an error if any of them is not usable.
func findNamedAddresses(usable []assigner.Address, ips []netip.Addr, m *machineFacts) (all []assigner.Address, err error) {
	for _, ip := range ips {
		i := slices.IndexFunc(usable, func(a assigner.Address) bool { return a.IP == ip })
		if i < 0 {
			return nil, fmt.Errorf("--ip: %s is not available to this %s", ip, m.cloud.Noun)
		}
		all = append(all, usable[i])
	}
	return all, nil
}

// explainNoAddress returns the error for an account that has no usable floating IP, and names the IPs in other regions.
func explainNoAddress(m *machineFacts, all []assigner.Address) error {
	err := fmt.Errorf("this account has no floating IP in %s", m.place.Region)
	if slices.ContainsFunc(all, func(a assigner.Address) bool { return a.Here }) {
		err = fmt.Errorf("%w that buoy can move", err)
	}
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

// confirmTakingAddress says where the address is, and returns nil if buoy may move it here. If a member of a cluster has it,
// the error tells the operator to join that cluster. If any other machine has it, the operator decides.
func (s *Setup) confirmTakingAddress(ctx context.Context, m *machineFacts, a *account, x assigner.Address) error {
	switch x.Holder {
	case m.place.Instance:
		s.printText("The floating IP %s is assigned to this machine. buoy will keep it on a healthy balancer.", x.IP)
		return nil
	case "":
		s.printText("The floating IP %s is unassigned. buoy will move it here.", x.IP)
		return nil
	}
	holder := a.findInstance(ctx, x.Holder)
	if !s.TakeOver {
		if err := s.checkHolderRunsNoBuoy(ctx, x.IP, holder); err != nil {
			return err
		}
	}
	s.printText("%s is at %s. buoy will move it here,\nwhich cuts the connections of its clients.", x.IP, describeInstance(m, x.Holder, holder))
	return s.confirmOrStop(ctx, "Continue?", false)
}

// checkHolderRunsNoBuoy returns an error if the machine that has ip runs buoy. The remedy is to join its cluster.
func (s *Setup) checkHolderRunsNoBuoy(ctx context.Context, ip netip.Addr, holder assigner.Instance) error {
	defer s.printIfSlow("asking %s whether it runs buoy", holder.Name)()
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
