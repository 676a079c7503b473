package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

func TestPortGaps(t *testing.T) {
	type balancers = map[string]fsm.ClientPorts
	web, shop, wide := [2]uint16{80, 80}, [2]uint16{8443, 8443}, [2]uint16{8000, 9000}
	serving := func(ranges ...[2]uint16) fsm.ClientPorts { return fsm.ClientPorts{Served: ranges} }
	having := func(used uint16, ranges ...[2]uint16) fsm.ClientPorts {
		return fsm.ClientPorts{Served: ranges, Used: []uint16{80, used}}
	}
	for name, c := range map[string]struct {
		balancers balancers
		lasts     time.Duration
		want      []string
	}{
		"only on the holder":       {balancers{"lb1": having(8443, web, shop), "lb2": serving(web), "lb3": serving(web)}, 90 * time.Second, []string{"lb2", "lb3"}},
		"during a deployment":      {balancers{"lb1": having(8443, web, shop), "lb2": serving(web)}, 80 * time.Second, nil},
		"lost by the holder":       {balancers{"lb1": having(8443, web), "lb2": serving(web, shop)}, 90 * time.Second, []string{"lb1"}},
		"retired everywhere":       {balancers{"lb1": having(8443, web), "lb2": serving(web)}, time.Hour, nil},
		"only ever on a standby":   {balancers{"lb1": having(80, web), "lb2": serving(web, shop)}, time.Hour, nil},
		"within a standby's range": {balancers{"lb1": having(8443, web, shop), "lb2": serving(web, wide)}, time.Hour, nil},
	} {
		var gaps portGaps
		began := time.Now()
		for passed := time.Duration(0); passed <= c.lasts; passed += time.Second {
			gaps.update(c.balancers, began.Add(passed))
		}
		var got []string
		for _, f := range gaps.findings(began.Add(c.lasts)) {
			got = append(got, f.Member)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("a port %s: warnings about %v, want %v", name, got, c.want)
		}
	}
}
