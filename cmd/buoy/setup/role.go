package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// openRoleAccount returns the account that this machine's role opens, in a cloud without tokens.
func (s *Setup) openRoleAccount(ctx context.Context, m *facts) (*account, error) {
	if s.TokenFile != "" {
		return nil, fmt.Errorf("--token-file: buoy needs no token at %s, where the %s's role gives the rights", m.cloud.Title, m.cloud.Noun)
	}
	a, err := s.newAccount(m, "")
	if err != nil {
		return nil, err
	}
	if err := s.listAddresses(ctx, m, a); err != nil {
		return nil, s.explainRoleError(ctx, m.cloud, a.provider, s.IPs, err)
	}
	return a, nil
}

// checkRole returns an error if c configures a balancer in a cloud without tokens, and this machine could not take the
// addresses. It changes nothing. In a cloud with tokens, only a move shows that: see awaitAddresses.
func (s *Setup) checkRole(ctx context.Context, c *config.Config) error {
	cloud := clouds.Of(c.Provider.Kind)
	if !cloud.UsesRole() || c.Node.Role == config.RoleWitness {
		return nil
	}
	provider, err := wiring.Provider(c, s.Version, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	tester, ok := provider.(assigner.SelfTester)
	if !ok {
		return nil
	}
	for _, ip := range c.FloatingIPs {
		stopNotice := s.printIfSlow("waiting for the API of %s", cloud.Title)
		err := tester.SelfTest(ctx, ip)
		stopNotice()
		if err != nil {
			return s.explainRoleError(ctx, cloud, provider, c.FloatingIPs, err)
		}
		s.printText("A dry run shows that this %s may move %s.", cloud.Noun, ip)
	}
	return nil
}

// explainRoleError returns the error with which setup refuses this machine, after the provider has failed with err. If rights
// are missing, it first prints the policy for ips, which is too long for an error.
func (s *Setup) explainRoleError(ctx context.Context, cloud clouds.Cloud, provider assigner.Provider, ips []netip.Addr, err error) error {
	fact, todo := remedy.Split(err)
	refusal := fmt.Errorf("%s; nothing was changed", fact)
	adviser, hasPolicy := provider.(assigner.PolicyAdviser)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, assigner.ErrNoRights) && hasPolicy:
		s.printText("\nEach balancer needs a role with this policy:\n\n%s", indentLines(adviser.Policy(ctx, ips)))
		return remedy.Add(refusal, "give this %s the policy above: %s; then try again", cloud.Noun, cloud.Advice.AttachPolicy)
	case errors.Is(err, assigner.ErrNoConnection), errors.Is(err, context.DeadlineExceeded) && assigner.ClassOf(err) == assigner.Shared:
		return remedy.Add(refusal, "a balancer must reach the API of %s also while it does not have the address: %s; then try again",
			cloud.Title, cloud.Advice.ReachAPI)
	case todo != "":
		return remedy.Add(refusal, "%s; then try again", todo)
	case assigner.ClassOf(err) != assigner.Own:
		return remedy.Add(refusal, "try again")
	}
	return refusal
}
