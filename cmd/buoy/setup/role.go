package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// openRoleAccount returns the account that this machine's role opens, in a cloud without tokens.
func (s *Setup) openRoleAccount(ctx context.Context, m *machineFacts) (*account, error) {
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
	provider, err := wiring.Provider(c, s.Version, hclog.NewNullLogger(), nil)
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

// printMoveEffects prints what a move does to the machines, in a cloud in which it changes their public addresses.
func (s *Setup) printMoveEffects(ctx context.Context, c *config.Config, isPair bool) {
	cloud := clouds.Of(c.Provider.Kind)
	if !cloud.ReplacesPublicAddress || c.Node.Role == config.RoleWitness {
		return
	}
	s.printText("Each move changes the public addresses of two machines, and so ends their SSH sessions: log in at the private address.")
	apiURL, _ := wiring.FindAPIURL(ctx, c.Provider) // Without a URL, no address is found.
	if all := wiring.ResolveAPI(ctx, apiURL); len(all) > 0 && !slices.ContainsFunc(all, wiring.IsPublic) {
		return
	}
	need := "The endpoint is recommended"
	if isPair {
		need = "A pair needs the endpoint, or cannot replace a lost holder in that time"
	}
	s.printText("Without %s, the former holder does not reach the API for a few minutes. %s: /usr/share/doc/buoy/docs/aws.md",
		cloud.Advice.PrivateAPI, need)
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
	case errors.Is(err, assigner.ErrNoPublicAddress):
		return remedy.Add(refusal, "a balancer must reach the API of %s even while it does not have the address: %s; then try again",
			cloud.Title, cloud.Advice.ReachAPI)
	case errors.Is(err, assigner.ErrNoConnection):
		return remedy.Add(refusal, "a balancer must reach the API of %s, directly or through %s: check the security groups and the routes; then try again",
			cloud.Title, cloud.Advice.PrivateAPI)
	case todo != "":
		return remedy.Add(refusal, "%s; then try again", todo)
	case assigner.ClassOf(err) != assigner.Own:
		return remedy.Add(refusal, "try again")
	}
	return refusal
}
