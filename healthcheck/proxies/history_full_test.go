//go:build full

package proxies

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
)

// TestSmallSiteAmongMany: of 2,000 backends 200 are in use, and the holder loses one that has few clients. The time is counted in steps
// of the fake. If the standby loses the site too, it must not seem to work there when the holder calls it broken.
func TestSmallSiteAmongMany(t *testing.T) {
	var names []string
	var demand fsm.Demand
	for i := range 2000 {
		names = append(names, fmt.Sprint("site", i))
		if i < 64 {
			demand.Backends = append(demand.Backends, fsm.Usage{Name: names[i]})
		}
	}
	for _, c := range []struct {
		site     string
		lostAt   int
		isShared bool
	}{{"site199", 40, false}, {"site199", 46, false}, {"site63", 43, false}, {"site199", 43, true}, {"site63", 40, true}, {"site63", 46, true}} {
		holder, standby := newFakeHAProxy(names...), newFakeHAProxy(names...)
		holder.inter, standby.inter, standby.phase = 2, 2, 1
		holder.demand, standby.demand = demand, demand
		for second := 0; ; second++ {
			if second == c.lostAt {
				holder.backend(c.site).dead, standby.backend(c.site).dead, holder.cost = true, c.isShared, 0
			}
			for _, name := range names[:200] {
				holder.ask(name, map[bool]int{false: 5, true: 1 - min(second%3, 1)}[name == c.site])
			}
			holder.run(1)
			standby.run(1)
			if second-c.lostAt > 28 {
				t.Fatalf("%+v: %s at the holder, %s at the standby", c, describe(holder.service(), c.site), describe(standby.service(), c.site))
			}
			if !strings.HasPrefix(describe(holder.service(), c.site), "broken used missed") {
				continue
			}
			if _, isLogged := standby.demand.Find(c.site); !isLogged {
				standby.demand.Backends = append(slices.Clone(demand.Backends), fsm.Usage{Name: c.site})
				standby.run(1)
				second++
			}
			share := holder.cost.Seconds() / float64(second-c.lostAt)
			if works := strings.HasPrefix(describe(standby.service(), c.site), "works"); works == c.isShared || share > 0.01 {
				t.Errorf("%+v: the standby says %q; %.2f %% of a core", c, describe(standby.service(), c.site), 100*share)
			}
			break
		}
	}
}
