//go:build full

package digitalocean

import (
	"net/netip"
	"testing"
	"testing/synctest"
)

// TestEveryFault is the list of the faults that a claim can meet. Each one gives an error of the right class, and
// the same Claimer succeeds when the fault is removed.
func TestEveryFault(t *testing.T) {
	for _, ip := range []netip.Addr{ip, ip6} {
		family := map[bool]string{true: "IPv4", false: "IPv6"}[ip.Is4()]
		for _, c := range answered {
			for meets, believed := range map[string]string{"the check": "", "the claim": "102"} {
				t.Run(family+"/"+c.name+" meets "+meets, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { c.run(t, ip, believed) })
				})
			}
		}
		for _, c := range claims {
			t.Run(family+"/"+c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { c.run(t, ip, "102") })
			})
		}
	}
}
