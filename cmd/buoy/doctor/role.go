package doctor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	roleCheck = "role"
	apiCheck  = "api"
)

// examineRole examines whether this machine's role may read the holder of each address, and by the provider's dry run whether
// it may move the address. It stops after missing rights, because one policy covers all addresses.
func (d *doctor) examineRole(ctx context.Context, provider assigner.Provider, self string) (found []Finding) {
	tester, canTest := provider.(assigner.SelfTester)
	for _, ip := range d.Config.FloatingIPs {
		h, err := provider.Holder(ctx, ip)
		if err == nil && canTest {
			err = tester.SelfTest(ctx, ip)
		}
		switch {
		case errors.Is(err, assigner.ErrNoRights):
			return append(found, d.explainMissingRights(ctx, provider, err))
		case err != nil:
			found = append(found, d.explainRoleError(err).about(ip))
		case canTest:
			const fact = "sees %s, held by %s, and may move it, as a dry run shows"
			found = append(found, newOK(roleCheck, fact, ip, d.describeHolder(h.Instance, self)).about(ip))
		default:
			const fact = "sees %s, held by %s"
			found = append(found, newOK(roleCheck, fact, ip, d.describeHolder(h.Instance, self)).about(ip))
		}
	}
	return found
}

// explainMissingRights returns err as a problem whose remedy has the policy. The remedy of err only refers to the doctor.
func (d *doctor) explainMissingRights(ctx context.Context, provider assigner.Provider, err error) Finding {
	f := newProblemFromError(roleCheck, err, "")
	if adviser, ok := provider.(assigner.PolicyAdviser); ok {
		cloud := clouds.Of(d.Config.Provider.Kind)
		policy := "\n" + adviser.Policy(ctx, d.Config.FloatingIPs)
		f.Remedy = "give this " + cloud.Noun + " the policy below: " + cloud.Advice.AttachPolicy + strings.ReplaceAll(policy, "\n", "\n  ")
	}
	return f
}

// explainRoleError returns any other error of the provider as a problem with a remedy.
func (d *doctor) explainRoleError(err error) Finding {
	switch {
	case errors.Is(err, assigner.ErrNoAddress):
		return newProblemFromError("address", err, "compare floating_ips with the addresses that the cloud shows in this region")
	case errors.Is(err, assigner.ErrNoPublicAddress):
		status, _ := d.status() // Without a daemon, nothing says that a move is the cause.
		if own, _ := status.Own(); own.AwaitsAddress {
			return newSkipped(apiCheck, own.DescribeAwaitedAddress()+", which takes a few minutes")
		}
		return newProblemFromError(apiCheck, err, clouds.Of(d.Config.Provider.Kind).Advice.ReachAPI)
	case errors.Is(err, assigner.ErrNoConnection), assigner.ClassOf(err) != assigner.Own:
		return newProblemFromError(apiCheck, err, d.describeAPITest())
	case isError[*cloudhttp.APIError](err):
		return newProblemFromError(roleCheck, err, "compare this machine and its role with what the cloud shows")
	}
	return newProblemFromError(roleCheck, err, d.describeMetadataTest()) // The role's credentials come from there.
}

// examineAPIRoute recommends a private way to the API, in a cloud where a move cuts the connections from a public address.
// buoy works without one, so it warns only about a private way that can be lost together with a balancer.
func (d *doctor) examineAPIRoute(ctx context.Context) []Finding {
	endpoint := clouds.Of(d.Config.Provider.Kind).Advice.PrivateAPI
	if endpoint == "" {
		return nil
	}
	apiURL, err := d.apiURL()
	if err != nil {
		return nil // examineProvider reports that the metadata service fails.
	}
	status, _ := d.status() // Without a daemon, no zones are known.
	switch all, zones := wiring.ResolveAPI(ctx, apiURL), listZones(status); {
	case len(all) == 0:
		return nil // A proxy is set, or examineProvider reports that DNS fails.
	case slices.ContainsFunc(all, wiring.IsPublic):
		return []Finding{newOK(apiCheck, "%s has a public address, so a move can cut the connections to it; %s avoids that, and is recommended", apiURL, endpoint)}
	case countLargestFamily(all) == 1 && len(zones) > 1:
		return []Finding{newWarning(apiCheck, "give the endpoint a subnet in each of these zones, and use its regional name",
			"%s has one private address, and the balancers are in the zones %s: the loss of a zone can take the holder and the way to the API together",
			apiURL, strings.Join(zones, " and "))}
	}
	return []Finding{newOK(apiCheck, "%s has a private address, so a move does not cut the connections to it", apiURL)}
}

// listZones returns the zones of the members, as far as they are known.
func listZones(s view.Status) (zones []string) {
	for _, m := range s.Members {
		if m.Zone != "" {
			zones = append(zones, m.Zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// countLargestFamily returns the number of IPv4 or of IPv6 addresses, whichever is larger.
func countLargestFamily(all []netip.AddrPort) int {
	counts := map[bool]int{}
	for _, at := range all {
		counts[at.Addr().Is4()]++
	}
	return max(counts[true], counts[false])
}
