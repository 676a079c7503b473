package digitalocean

import (
	"testing"
	"testing/synctest"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// TestLocalAddr: a droplet made from a custom image has no anchor address.
func TestLocalAddr(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for custom, want := range map[bool]string{false: "10.17.0.101", true: "198.18.0.101"} {
			r := newTrial(t, ip)
			r.AddDroplet(dotest.Droplet{ID: lb1, Name: "lb1", Region: "nyc3", CustomImage: custom})
			local, anchor, err := r.p.LocalAddr(t.Context(), ip)
			if err != nil || local.String() != want || anchor == custom {
				t.Errorf("custom image %v: %v, anchor %v, %v; want %s", custom, local, anchor, err, want)
			}
			if local, _, err := r.p.LocalAddr(t.Context(), ip6); err != nil || local != ip6 {
				t.Errorf("IPv6: %v, %v", local, err)
			}
		}
	})
}
