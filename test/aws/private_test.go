//go:build aws

package aws

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestPrivateAddressFailsOverInItsVPC(t *testing.T) {
	a := startAccount(t)
	stranger := a.createInterface(a.createVPC().createSubnet(0), "172.31.0.50")
	a.assignSecondaryIP(stranger)
	r := newRecipe(a, "address")
	lb1, lb2 := r.balancers[0], r.balancers[1]
	r.startDaemons()
	r.awaitClaim(lb1)
	r.awaitEligible(r.balancers...)
	a.expectSecondaryIP(lb1.instance, stranger)

	lb1.haproxy.Kill()
	r.awaitClaim(lb2)
	a.expectSecondaryIP(lb2.instance, stranger)

	lb1.startHAProxy()
	r.awaitClaim(lb1)
	a.expectSecondaryIP(lb1.instance, stranger)
}

func TestPrivateRouteFailsOverAndIsRepairedInItsVPC(t *testing.T) {
	const otherRoute = "192.168.255.0/24"
	a := startAccount(t)
	otherVPC := a.createVPC()
	stranger := a.createInterface(otherVPC.createSubnet(0), "172.31.0.50")
	strangersTable := otherVPC.createTable(stranger, hostRoute)
	r := newRecipe(a, "route")
	lb1, lb2, lb3 := r.balancers[0], r.balancers[1], r.balancers[2]
	unrelatedTable := r.network.createTable(lb3.instance, otherRoute)
	var tables []string
	for range 3 {
		tables = append(tables, r.network.createTable(lb3.instance, otherRoute, hostRoute))
	}
	r.startDaemons()
	r.awaitClaim(lb1)
	r.awaitEligible(r.balancers...)
	must(t, a.compareRoutes(hostRoute, lb1.instance, tables...))

	lb1.haproxy.Kill()
	r.awaitClaim(lb2)
	must(t, a.compareRoutes(hostRoute, lb2.instance, tables...))

	// A script that read only the first table, or only the last, would miss this change.
	a.writeRoute("ec2:ReplaceRoute", tables[1], hostRoute, lb1.instance)
	testutil.Eventually(t, "the tables to agree again", func(context.Context) error {
		return a.compareRoutes(hostRoute, lb2.instance, tables...)
	})
	r.awaitVerification()
	r.awaitClaim(lb2)

	must(t, a.compareRoutes(hostRoute, stranger, strangersTable))
	must(t, a.compareRoutes(hostRoute, "", unrelatedTable))
	must(t, a.compareRoutes(otherRoute, lb3.instance, tables...))
}

func TestPrivateRouteStaysAfterAPartialChange(t *testing.T) {
	a := startAccount(t)
	r := newRecipe(a, "route")
	lb1, lb3 := r.balancers[0], r.balancers[2]
	var tables []string
	for range 3 {
		tables = append(tables, r.network.createTable(lb3.instance, hostRoute))
	}
	slices.Sort(tables)
	refused := tables[1]
	expectWrites := func(want ...string) {
		t.Helper()
		if got := a.recorder.takeRouteWrites(); !slices.Equal(got, want) {
			t.Errorf("writes to %v, want %v", got, want)
		}
	}

	a.recorder.refuseTable(refused)
	r.expectScript(r.buildArguments("claim", lb1.instance), 75, refused)
	expectWrites(tables...)
	must(t, a.compareRoutes(hostRoute, lb1.instance, tables[0], tables[2]))

	// The second claim changes nothing, but the clients of two tables are served here.
	r.expectScript(r.buildArguments("claim", lb1.instance), 75, refused)
	expectWrites(refused)

	// A failover would need the right for a table that is correct now.
	r.expectScript(r.buildArguments("check", lb3.instance), 1, refused)

	// The daemons retry on lb1, and write to no other table.
	r.startDaemons()
	var writes []string
	testutil.Eventually(t, "a claim and its retry", func() bool {
		writes = append(writes, a.recorder.takeRouteWrites()...)
		return len(writes) >= 2
	})
	a.recorder.refuseTable("")
	r.awaitClaim(lb1)
	if writes = slices.Compact(append(writes, a.recorder.takeRouteWrites()...)); !slices.Equal(writes, []string{refused}) {
		t.Errorf("the daemons have written to %v, want only %s", writes, refused)
	}
	must(t, a.compareRoutes(hostRoute, lb1.instance, tables...))
}

func TestPrivateAddressRefusesAWrongInterface(t *testing.T) {
	a := startAccount(t)
	r := newRecipe(a, "address")
	own := r.balancers[0].instance
	a.assignSecondaryIP(own)
	r.expectScript(r.buildArguments("check", r.balancers[1].instance), 0, "no dry run")
	inOtherSubnet := a.createInterface(r.subnets[1], "172.31.1.50")
	r.expectScript(r.buildArguments("holder", inOtherSubnet), 1, "use a route instead")
	inOtherVPC := a.createInterface(a.createVPC().createSubnet(0), "172.31.0.50")
	r.expectScript(r.buildArguments("claim", inOtherVPC), 1, "has no interface "+inOtherVPC)
	a.expectSecondaryIP(own)
}

func TestPrivateRouteNamesEachMistakeInOneLine(t *testing.T) {
	a := startAccount(t)
	r := newRecipe(a, "route")
	own, other := r.balancers[0].instance, r.balancers[1].instance
	claim, holder, check := r.buildArguments("claim", own), r.buildArguments("holder", own), r.buildArguments("check", own)

	r.expectScript(nil, 2, "usage:")
	for i, wrong := range []string{"move", "routes", "eu-central-1a", "vpc-*", "192.168.255.256", "lb1"} {
		args := r.buildArguments("claim", own)
		args[i] = wrong
		r.expectScript(args, 2, "'"+wrong+"' is not")
	}
	r.expectScript(claim, 1, "the AWS CLI is missing", "PATH="+t.TempDir())
	r.expectScript(claim, 1, "create-route")
	r.expectScript(holder, 1, "create-route")

	table := r.network.createTable(other, hostRoute)
	r.expectScript(check, 0, "ok")
	a.setSourceCheck(own, true)
	r.expectScript(claim, 1, "--no-source-dest-check")
	r.expectScript(holder, 1, "--no-source-dest-check")
	a.setSourceCheck(own, false)

	a.allowActions(r.role, "ec2:Describe*")
	r.expectScript(check, 1, "ReplaceRoute")
	r.expectScript(claim, 1, table)
	must(t, a.compareRoutes(hostRoute, other, table))

	// A rate limit hits all balancers, but another balancer may reach an API that this balancer cannot reach.
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "<Response><Errors><Error><Code>RequestLimitExceeded</Code><Message>Slow down</Message></Error></Errors></Response>")
	}))
	r.expectScript(holder, 75, "RequestLimitExceeded", "AWS_ENDPOINT_URL="+api.URL)
	api.Close()
	r.expectScript(holder, 1, "Could not connect", "AWS_ENDPOINT_URL="+api.URL)
}
