package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// firstCluster is the name of a cluster that nobody has named.
const firstCluster = "web"

// planFirst returns the plan for the first machine of a cluster.
func (s *Setup) planFirst(ctx context.Context, m *facts) (*plan, error) {
	if s.Witness {
		return nil, remedy.Add(errors.New("a witness cannot create a cluster"), "start on a balancer, which prints the code for this machine")
	}
	if m.haproxy == nil {
		return nil, errNoHAProxy
	}
	if s.keepalivedRuns(ctx) {
		return s.planBesideKeepalived(ctx, m)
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
		if err := s.mayTake(ctx, m, a, x); err != nil {
			return nil, err
		}
		ips = append(ips, x.IP)
	}
	p := &plan{}
	s.addFile(p, m.cloud.TokenFile, a.token)
	return p, p.compose(ctx, s, m, sharedText(ips, m.cloud.Name+": {}"))
}

// sharedText returns what all machines of a new cluster have in common.
func sharedText(ips []netip.Addr, provider string) string {
	var list []string
	for _, ip := range ips {
		list = append(list, fmt.Sprintf("%q", ip))
	}
	return fmt.Sprintf("cluster: %s\nfloating_ips: [%s]\nprovider:\n  %s\n", firstCluster, strings.Join(list, ", "), provider)
}

// addFile plans a file with a secret, unless it is there already.
func (s *Setup) addFile(p *plan, name, text string) {
	path := s.secretFile(name)
	if old, err := s.readSecret(path); err != nil || old != text {
		p.files = append(p.files, peernet.InviteFile{Path: path, Text: text + "\n"})
	}
}
