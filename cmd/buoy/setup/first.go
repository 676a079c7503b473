package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// defaultClusterName is the name that setup gives to a new cluster.
const defaultClusterName = "web"

// planFirst returns the plan for the first machine of a cluster.
func (s *Setup) planFirst(ctx context.Context, m *machineFacts) (*plan, error) {
	if s.Witness {
		return nil, remedy.Add(errors.New("a witness cannot create a cluster"), "start on a balancer, which prints the code for this machine")
	}
	if m.haproxy == nil {
		return nil, errNoHAProxy
	}
	if m.migrates() {
		return s.planBesideKeepalived(ctx, m)
	}
	if m.cloud.Name == "" && s.Pair {
		return nil, refusePair(obstacleOwnNetwork)
	}
	if m.cloud.Name == "" {
		return s.planLayer2(ctx, m)
	}
	a, err := s.openAccount(ctx, m)
	if err != nil {
		return nil, err
	}
	chosen, err := s.chooseAddresses(ctx, m, a)
	if err != nil {
		return nil, err
	}
	var ips []netip.Addr
	for _, x := range chosen {
		if err := s.confirmTakingAddress(ctx, m, a, x); err != nil {
			return nil, err
		}
		ips = append(ips, x.IP)
	}
	p := &plan{}
	s.planTokenFile(p, m, a)
	return p, p.composeFiles(ctx, s, m, formatSharedConfig(ips, m.cloud.Name+": {}"))
}

// formatSharedConfig returns the part of buoy.yaml that all machines of a new cluster have in common.
func formatSharedConfig(ips []netip.Addr, provider string) string {
	var list []string
	for _, ip := range ips {
		list = append(list, fmt.Sprintf("%q", ip))
	}
	return fmt.Sprintf("cluster: %s\nfloating_ips: [%s]\nprovider:\n  %s\n%s",
		defaultClusterName, strings.Join(list, ", "), provider, config.NewClusterTiming)
}

// planSecretFile adds a file with a secret to the plan, unless the file has this content already.
func (s *Setup) planSecretFile(p *plan, name, text string) {
	path := s.pathBesideConfig(name)
	if old, err := s.readSecret(path); err != nil || old != text {
		p.files = append(p.files, peernet.InviteFile{Path: path, Text: text + "\n"})
	}
}
