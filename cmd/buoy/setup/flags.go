package setup

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/view"
)

const alreadyMember = `%s is already in cluster %s. To join another cluster, first run "sudo buoy leave"`

const notANewCluster = `it only applies to a new cluster. To move the address within this cluster, run "sudo buoy transfer NAME"`

// printUnappliedFlags prints a notice for each flag that asks for something else than this machine has or will get. It compares
// the flags with the resulting configuration, so one list covers each state of a machine. next is what setup is about to do.
//
// --yes and --print always apply, and --pair and --bridge either apply or fail. The notice for --no-token comes at the end of Run.
func (s *Setup) printUnappliedFlags(ctx context.Context, m *machineFacts, next action) {
	const restart = `run "sudo systemctl restart buoy"`
	c := m.config
	name, _, _ := strings.Cut(s.Name, ".")
	isWitness := c.Node.Role == config.RoleWitness
	isListening := s.Listen == c.Node.Listen.Addr() || s.Listen == c.Node.Advertise.Addr()
	hasSameIPs := slices.Equal(sortAddrs(s.IPs), sortAddrs(m.listFloatingIPs()))
	joins := next == actionJoin || m.hasMemberAt(s.Join) || m.hasMemberAt(peernet.AddressIn(s.code))
	isHolder := m.isMember() && m.status.Holds(view.Member{ID: m.name})
	noticeIf := func(isUnapplied bool, flag, format string, args ...any) {
		if isUnapplied {
			s.printUnapplied(flag, format, args...)
		}
	}
	noticeIf(name != "" && name != c.Node.ID, "--name",
		`this machine is %s. To rename it, run "sudo buoy leave", stop buoy, delete %s, set node.id in %s, and join again`, c.Node.ID, c.Node.DataDir, s.Config)
	noticeIf(s.Listen.IsValid() && !isListening, "--listen", "buoy listens at %s. Set node.listen in %s, and %s", c.Node.Listen, s.Config, restart)
	noticeIf(len(s.IPs) > 0 && !hasSameIPs && isWitness, "--ip", "a witness gets the addresses from the balancers. Leave the flag out")
	noticeIf(len(s.IPs) > 0 && !hasSameIPs && !isWitness, "--ip",
		"the configuration has other addresses. Edit floating_ips in %s on each balancer, and restart buoy on one at a time", s.Config)
	noticeIf(s.Witness && !isWitness, "--witness", "this machine is a balancer. Set node.role to witness in %s, and %s", s.Config, restart)
	noticeIf(s.Layer2 && c.Provider.Layer2 == nil, "--layer2",
		"the configuration does not use layer2. Change provider in %s on each balancer, and %s", s.Config, restart)
	noticeIf(s.TokenFile != "" && s.explainUnusedToken(m) != "", "--token-file", "%s", s.explainUnusedToken(m))
	noticeIf(s.Join != "" && next == actionStay && !m.hasMemberAt(s.Join), "--join", alreadyMember, m.name, c.Cluster)
	if s.CodeFile != "" && next == actionStay {
		s.printUnusedCode(m)
	}
	noticeIf(s.CodeFile != "" && next != actionStay && !joins, "--code-file",
		"the file is unreadable, or names no member. To join a cluster, add --join with the address of a member")
	noticeIf(s.Replace && !joins, "--replace",
		`this machine is not joining a cluster. Use it with --join or --code-file on the new machine, or run "sudo buoy remove NAME"`)
	noticeIf(s.TakeOver && !isHolder && (next == actionJoin || next == actionStay), "--take-over", notANewCluster)
	noticeIf(s.Config != config.DefaultPath && !s.Machine.unitMentions(ctx, s.Config), "--config",
		`setup uses that file, but buoy.service does not. Copy it to %s, or set BUOY_CONFIG with "sudo systemctl edit buoy"`, config.DefaultPath)
}

// printUnapplied says that a flag was not applied. The formatted text says why, and what to do instead.
func (s *Setup) printUnapplied(flag, format string, args ...any) {
	output.Progress(s.Terminal.Out, flag+" was not applied: "+format+".", args...)
}

// printUnusedNoToken prints the notice for --no-token, if this run has printed no code to which the flag could apply.
func (s *Setup) printUnusedNoToken(m *machineFacts) {
	if s.NoToken && !s.hasInvited && m.cloud.HasToken() {
		s.printUnapplied("--no-token", `setup has printed no code. For a code without the token, run "sudo buoy invite --no-token"`)
	}
}

// printUnusedCode prints the notice for --code-file on a member, unless the code is for the member's own cluster.
func (s *Setup) printUnusedCode(m *machineFacts) {
	if !m.hasMemberAt(s.Join) && !m.hasMemberAt(peernet.AddressIn(s.code)) {
		s.printUnapplied("--code-file", alreadyMember, m.name, m.config.Cluster)
	}
}

// hasMemberAt reports whether this machine is in a cluster that has a member at this host:port.
func (m *machineFacts) hasMemberAt(address string) bool {
	return m.isMember() && slices.ContainsFunc(m.status.Members, func(o view.Member) bool { return o.Address == address })
}

// listFloatingIPs returns the configured floating IPs. A witness has none in its configuration, but learns them as a member.
func (m *machineFacts) listFloatingIPs() (all []netip.Addr) {
	if len(m.config.FloatingIPs) > 0 || m.status == nil {
		return m.config.FloatingIPs
	}
	for _, a := range m.status.Addresses {
		all = append(all, a.IP)
	}
	return all
}

// sortAddrs returns a sorted copy of all, without duplicates.
func sortAddrs(all []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(all), netip.Addr.Compare))
}
