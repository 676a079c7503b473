//go:build aws

package aws

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// cluster is the balancers of one account.
type cluster struct {
	*account
	balancers []*balancer
}

// newCluster returns one balancer for each role. No daemon runs yet.
func newCluster(a *account, roles ...role) *cluster {
	a.t.Helper()
	secret, err := peernet.GenerateSecret()
	must(a.t, err)
	c := &cluster{account: a}
	for i, r := range roles {
		c.balancers = append(c.balancers, newBalancer(a, i+1, r, secret))
	}
	return c
}

// startDaemons starts all daemons, and makes one cluster of them with init and join.
func (c *cluster) startDaemons() {
	c.t.Helper()
	for i, b := range c.balancers {
		b.startDaemon()
		args := []string{"init"}
		if i > 0 {
			args = []string{"join", c.balancers[0].address + ":7400"}
		}
		if out, code := b.runBuoy(args...); code != 0 {
			c.t.Fatalf("buoy %s on %s ends with %d:\n%s", args[0], b.name, code, out)
		}
	}
}

// awaitStatus waits until check accepts the status.
func (c *cluster) awaitStatus(what string, check func(view.Status) bool) {
	c.t.Helper()
	testutil.Eventually(c.t, what, func(ctx context.Context) error {
		s, err := c.balancers[0].daemon.Status(ctx)
		if err != nil || check(s) {
			return err
		}
		return fmt.Errorf("addresses %+v, problems %+v", s.Addresses, s.Problems)
	})
}

// awaitClaim waits until the cluster has confirmed that b holds the address.
func (c *cluster) awaitClaim(b *balancer) {
	c.t.Helper()
	c.awaitStatus(b.name+" to hold the address", func(s view.Status) bool {
		return len(s.Addresses) == 1 && s.Addresses[0].Holder == b.name && s.Addresses[0].State == view.AddressClaimed
	})
}

// awaitHolder waits until the cluster has confirmed that b holds the address, and checks that moto agrees.
func (c *cluster) awaitHolder(b *balancer) {
	c.t.Helper()
	c.awaitClaim(b)
	if holder := c.readHolder(); holder != b.instance {
		c.t.Fatalf("moto has the address on %q, want %s (%s)", holder, b.instance, b.name)
	}
}

// awaitEligible waits until each of these balancers may have the address.
func (c *cluster) awaitEligible(balancers ...*balancer) {
	c.t.Helper()
	for _, b := range balancers {
		c.awaitStatus(b.name+" to be eligible", func(s view.Status) bool {
			m, _ := s.Member(b.name)
			return m.Eligible
		})
	}
}

// awaitVerification waits until the cluster has read the holder from moto once more. A cluster that disagreed with moto would
// claim again at that moment.
func (c *cluster) awaitVerification() {
	c.t.Helper()
	began := time.Now()
	c.awaitStatus("the next verification of the holder", func(s view.Status) bool {
		return len(s.Addresses) == 1 && s.Addresses[0].VerifiedAt != nil && s.Addresses[0].VerifiedAt.After(began)
	})
}

// expectMoves checks that moto has received exactly one AssociateAddress for each of the targets, in this order. Dry runs
// do not count.
func (c *cluster) expectMoves(targets ...*balancer) {
	c.t.Helper()
	var want []string
	for _, b := range targets {
		want = append(want, b.instance)
	}
	if moves, _ := c.recorder.listRequests(); !slices.Equal(moves, want) {
		c.t.Fatalf("AssociateAddress was requested for %v, want %v", moves, want)
	}
}

// expectDryRun checks that moto has received a dry run for b.
func (c *cluster) expectDryRun(b *balancer) {
	c.t.Helper()
	if _, dryRuns := c.recorder.listRequests(); !slices.Contains(dryRuns, b.instance) {
		c.t.Errorf("no dry run names %s (%s), only %v", b.instance, b.name, dryRuns)
	}
}
