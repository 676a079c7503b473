package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const commandManual = "/usr/share/doc/buoy/docs/command.md"

// planLayer2 returns the plan for a machine in no cloud: the balancers share an address of their own network.
func (s *Setup) planLayer2(ctx context.Context, m *machineFacts) (*plan, error) {
	iface, network, err := s.Machine.findInterface(m.private)
	if err != nil {
		return nil, err
	}
	if m.inCloud {
		s.printText("This machine is in a cloud that buoy does not know: 169.254.169.254 answers.\n" +
			"Most clouds do not let machines share an address of their network (layer2).\n" +
			"There, buoy can run a program that moves the address:\n    " + commandManual)
	}
	ips, err := s.chooseFreeAddresses(ctx, m, iface, network)
	if err != nil {
		return nil, err
	}
	if s.code != "" {
		return s.planJoin(ctx, m)
	}
	p := &plan{}
	return p, p.composeFiles(ctx, s, m, formatSharedConfig(ips, fmt.Sprintf("layer2: {interface: %q}", iface)))
}

// chooseFreeAddresses returns the addresses of --ip, or prompts until the operator names an address that no machine on the
// network has. If the answer is the code of another balancer, it sets s.code and returns no address. The code is visible
// while it is typed, which is acceptable because it works only once.
func (s *Setup) chooseFreeAddresses(ctx context.Context, m *machineFacts, iface string, network netip.Prefix) ([]netip.Addr, error) {
	if len(s.IPs) > 0 {
		if err := s.confirmLayer2(ctx, m); err != nil {
			return nil, err
		}
		return s.IPs, s.checkFree(ctx, iface, network, s.IPs...)
	}
	if !m.inCloud {
		s.printText("No cloud detected: there is no metadata service at 169.254.169.254.")
	}
	s.printText("To join a cluster, paste the code from one of its balancers. To create one,\ntype an unused address in %s on %s as the floating IP.", network.Masked(), iface)
	for {
		answer, err := s.Terminal.Line(ctx, "Code or free address: ", "--ip")
		if err != nil {
			return nil, err
		}
		if looksLikeCode(answer) {
			s.code = answer
			return nil, nil
		}
		if answer == "" {
			s.printText("In another cloud, buoy can run a program that moves the address:\n    " + commandManual)
			continue
		}
		answer, _, _ = strings.Cut(answer, "/") // The mask comes from the interface.
		ip, err := netip.ParseAddr(answer)
		if err != nil {
			s.printText("%q is neither a code nor an IP address.", answer)
			continue
		}
		if err := s.confirmLayer2(ctx, m); err != nil {
			return nil, err
		}
		err = s.checkFree(ctx, iface, network, ip)
		if err == nil {
			return []netip.Addr{ip}, nil
		}
		s.printText("%s", formatSentence(err.Error()))
	}
}

// confirmLayer2 prompts once whether to share an address in a cloud that buoy does not know. --yes does not answer this
// prompt: if the cloud forbids sharing, the cluster would look healthy while no client reaches it.
func (s *Setup) confirmLayer2(ctx context.Context, m *machineFacts) (err error) {
	if !m.inCloud || s.Layer2 || s.Print {
		return nil
	}
	if !s.Terminal.IsTerminal() {
		return remedy.Add(errors.New("a shared address may not work in this cloud; nothing was changed"),
			"follow %s, or add --layer2 if this network lets machines share an address", commandManual)
	}
	s.Layer2, err = s.Terminal.Confirm(ctx, "Share an address of this network anyway?", false, "--layer2")
	if err == nil && !s.Layer2 {
		return errNothingChanged
	}
	return err
}

// checkFree returns an error if one of ips is not a usable address of the network, or if another machine answers for
// it. --take-over allows an address for which a machine answers.
func (s *Setup) checkFree(ctx context.Context, iface string, network netip.Prefix, ips ...netip.Addr) error {
	for _, ip := range ips {
		switch {
		case !network.Contains(ip):
			return fmt.Errorf("%s is not in %s", ip, network.Masked())
		case ip == network.Addr():
			return fmt.Errorf("%s is this machine's own address, and the balancers share another one", ip)
		case ip == network.Masked().Addr() || !network.Contains(ip.Next()):
			return fmt.Errorf("%s stands for the whole network, and no machine can have it", ip)
		}
	}
	stopNotice := s.printIfSlow("checking that no other machine answers for the floating IP")
	taken, err := s.Machine.findTaken(ctx, iface, ips)
	stopNotice()
	if err != nil || taken.mac == "" || s.TakeOver {
		return err
	}
	if err := s.checkHolderRunsNoBuoy(ctx, taken.ip, taken.holder); err != nil {
		return err
	}
	return adviseOnTaken(fmt.Errorf("%s is taken: %s answers for it", taken.ip, taken.mac))
}

// takenAddress is an address for which another machine answers.
type takenAddress struct {
	ip     netip.Addr
	mac    string
	holder assigner.Instance
}

// findTakenOnLink returns the first of ips for which a machine on the interface's network answers, or the zero value.
// It asks for all at once, because it takes a while to be sure that nobody answers.
func findTakenOnLink(ctx context.Context, iface string, ips []netip.Addr) (takenAddress, error) {
	p, err := layer2.New(layer2.Options{Interface: iface, IPs: ips})
	if err != nil {
		return takenAddress{}, err
	}
	defer p.Close()
	holdings := make([]assigner.Holding, len(ips))
	var all errgroup.Group
	for i, ip := range ips {
		all.Go(func() (err error) {
			holdings[i], err = p.Holder(ctx, ip)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return takenAddress{}, err
	}
	for i, holding := range holdings {
		if holding.Instance != "" {
			holder, _ := p.Instance(ctx, holding.Instance) // After an error, the holder's addresses stay unknown.
			return takenAddress{ips[i], holding.Instance, holder}, nil
		}
	}
	return takenAddress{}, nil
}

// canKeepOnLink reports whether the routers answer the probe on which keep_without_majority depends.
func canKeepOnLink(ctx context.Context, c *config.Config) bool {
	return layer2.CheckRouters(ctx, wiring.Layer2Options(c)) == nil
}

// findInterface returns the interface with this address, and its network.
func findInterface(own netip.Addr) (name string, network netip.Prefix, err error) {
	all, err := net.Interfaces()
	for _, i := range all {
		addresses, _ := i.Addrs() // After an error, the interface is skipped.
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == own {
				return i.Name, p, nil
			}
		}
	}
	return "", network, errors.Join(err, fmt.Errorf("no interface has the address %s", own))
}
