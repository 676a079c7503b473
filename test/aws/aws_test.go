//go:build aws

package aws

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestEachKilledHAProxyCausesOneAssociateAddress(t *testing.T) {
	a := startAccount(t)
	mover := a.createRole("mover", mayRead, mayWrite)
	c := newCluster(a, mover, mover, mover)
	lb1, lb2, lb3 := c.balancers[0], c.balancers[1], c.balancers[2]
	c.startDaemons()
	c.awaitHolder(lb1)
	c.awaitEligible(c.balancers...)
	c.expectMoves(lb1)

	// After its second fault a member is damped and ranks last. So lb3 gets the address at the fourth kill, and at the fifth
	// only damped members are left.
	holders := []*balancer{lb1, lb2, lb1, lb2, lb3, lb1}
	for i := 1; i < len(holders); i++ {
		killed, next := holders[i-1], holders[i]
		killed.haproxy.Kill()
		c.awaitHolder(next)
		killed.startHAProxy()
		c.awaitEligible(killed)
		c.awaitVerification()
		c.expectMoves(holders[:i+1]...)
		t.Logf("kill %d: one AssociateAddress has moved the address from %s to %s", i, killed.name, next.name)
	}

	// A dry run that moto allows is no move, and moves nothing.
	if out, code := lb2.runBuoy("doctor"); code != 0 {
		t.Errorf("buoy doctor ends with %d, although the role has both rights:\n%s", code, out)
	}
	c.expectDryRun(lb2)
	c.awaitHolder(lb1)
	c.expectMoves(holders...)
}

func TestStandbyThatCanOnlyReadIsNamedBeforeAnyMove(t *testing.T) {
	a := startAccount(t)
	mover, reader := a.createRole("mover", mayRead, mayWrite), a.createRole("reader", mayRead)
	c := newCluster(a, mover, reader, mover)
	lb1, lb2, lb3 := c.balancers[0], c.balancers[1], c.balancers[2]
	a.associateAddress(lb1.instance)
	c.startDaemons()
	c.awaitHolder(lb1)
	c.awaitEligible(c.balancers...)
	c.expectReadOnlyRole(lb2)
	c.expectMoves()

	// The other members write for lb2, so no request is refused on the way to it or from it.
	lb1.haproxy.Kill()
	c.awaitHolder(lb2)
	c.awaitVerification()
	c.expectMoves(lb2)
	lb2.haproxy.Kill()
	c.awaitHolder(lb3)
	c.awaitVerification()
	c.expectMoves(lb2, lb3)
}

// Balancers usually share one role. Then the leader cannot write either, although all its reads succeed.
func TestSharedRoleThatCanOnlyReadIsNamedUntilItMayWrite(t *testing.T) {
	a := startAccount(t)
	shared := a.createRole("shared", mayRead)
	c := newCluster(a, shared, shared, shared)
	lb1, lb2 := c.balancers[0], c.balancers[1]
	a.associateAddress(lb1.instance)
	c.startDaemons()
	for _, b := range c.balancers {
		c.expectReadOnlyRole(b)
	}
	c.expectMoves()

	a.allowActions(shared, mayRead, mayWrite)
	c.awaitStatus("all members to be able to write", func(s view.Status) bool {
		return !slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == view.CannotWrite })
	})
	c.awaitEligible(c.balancers...)
	c.awaitHolder(lb1)
	c.expectMoves()
	lb1.haproxy.Kill()
	c.awaitHolder(lb2)
	c.awaitVerification()
	c.expectMoves(lb2)
}

func TestDoctorNamesAWrongSecret(t *testing.T) {
	a := startAccount(t)
	forged := a.createRole("mover", mayRead, mayWrite)
	forged.SecretAccessKey += "x"
	out, code := newCluster(a, forged).balancers[0].runBuoy("doctor")
	if code == 0 || !strings.Contains(out, "AuthFailure") {
		t.Errorf("buoy doctor ends with %d, and has to name the AuthFailure:\n%s", code, out)
	}
	if strings.Contains(out, forged.SecretAccessKey) || strings.Contains(out, forged.SessionToken) {
		t.Errorf("buoy doctor prints the credentials:\n%s", out)
	}
}

// expectReadOnlyRole checks that `buoy status` on the first balancer and `buoy doctor` on b name the right that b lacks.
func (c *cluster) expectReadOnlyRole(b *balancer) {
	c.t.Helper()
	c.awaitStatus("a finding that "+b.name+" cannot write", func(s view.Status) bool {
		return slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == view.CannotWrite && f.Member == b.name })
	})
	c.expectDryRun(b)
	out, _ := c.balancers[0].runBuoy("status")
	// If all balancers lack the right, one finding stands for all.
	if !regexp.MustCompile("(" + b.name + "|buoy) cannot write.*" + mayWrite).MatchString(out) {
		c.t.Errorf("buoy status does not say that %s lacks %s:\n%s", b.name, mayWrite, out)
	}
	out, code := b.runBuoy("doctor")
	// doctor also repeats the warnings of the status. Its own dry run gives a problem.
	if code == 0 || !regexp.MustCompile("(?m)^problem .*"+mayWrite).MatchString(out) {
		c.t.Errorf("buoy doctor on %s ends with %d, and has to name %s:\n%s", b.name, code, mayWrite, out)
	}
}
