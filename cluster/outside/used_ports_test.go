package outside

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const shopPort = 8443

// usageFixture is the Watcher of lb1, whose buoy.yaml lists no ports. Its monitor URL has port 443, and haproxy.cfg has
// the shop too.
type usageFixture struct {
	busyKernel
	t          *testing.T
	w          *Watcher
	now        time.Time
	own        fsm.Report
	otherHasIt bool
	lastClient uint64
}

func newUsageFixture(t *testing.T, holder string) *usageFixture {
	f := &usageFixture{t: t, now: time.Now(), otherHasIt: true}
	options := Options{Settings: Settings{Enabled: true, FindsPorts: true}}
	f.w = newKernelWatcher(&f.fakeKernel, options, floatingIP, holder)
	f.w.network = f
	f.w.cluster.OwnReport = func() fsm.Report { return f.own }
	f.w.cluster.IsServedElsewhere = func(uint16) bool { return f.otherHasIt }
	f.w.state.Members = map[string]fsm.Member{"lb1": {Name: "lb1"}, "lb2": {Name: "lb2"}}
	f.own.ClientPorts = serving(443, shopPort)
	return f
}

// serving returns the ports of a haproxy.cfg.
func serving(ports ...uint16) *fsm.ClientPorts {
	all := &fsm.ClientPorts{Default: ports}
	for _, port := range ports {
		all.Served = append(all.Served, [2]uint16{port, port})
	}
	return all
}

// pass lets seconds pass. A client of the shop connects each time that gap seconds have passed, or never if gap is 0.
func (f *usageFixture) pass(seconds, gap int) {
	for second := range seconds {
		f.now, f.clients = f.now.Add(time.Second), nil
		if gap > 0 && second%gap == 0 {
			f.lastClient++
			f.clients = []Client{{ID: f.lastClient, At: netip.AddrPortFrom(anchorIP, shopPort)}}
		}
		f.w.sampleTraffic(f.now)
		f.w.updateUsedPorts(f.now)
	}
}

// want compares how the shop is watched with a text such as "checked busy probed".
func (f *usageFixture) want(when string, want ...string) {
	f.t.Helper()
	var got []string
	for name, ports := range map[string][]uint16{
		"checked": f.w.usedPorts.Checked, "busy": f.w.usedPorts.Busy, "probed": f.w.listProbedPorts(),
	} {
		if slices.Contains(ports, shopPort) {
			got = append(got, name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Errorf("%s: the port is %q, want %q", when, got, want)
	}
}

// closeShop makes the health check report that nothing listens at the shop's port.
func (f *usageFixture) closeShop() {
	closed := fsm.Backend{Name: fsm.PortName(shopPort), Port: true, State: fsm.BackendBroken, Failing: true}
	f.own.Service = &fsm.Service{Backends: []fsm.Backend{closed}}
}

func TestPortIsWatchedWhileItHasClients(t *testing.T) {
	f := newUsageFixture(t, "lb1")
	f.pass(300, 20)
	f.want("after a scanner")
	f.pass(5, 1)
	f.want("with clients", "busy", "checked", "probed")
	f.pass(300, 50)
	f.want("with few clients", "busy", "checked", "probed")
	f.pass(11, 0)
	f.want("a minute after the last client")
}

func TestPortIsWatchedWithoutProbes(t *testing.T) {
	f := newUsageFixture(t, "lb1")
	f.w.SetSettings(Settings{FindsPorts: true})
	f.pass(10, 1)
	if !slices.Contains(f.w.usedPorts.Checked, shopPort) {
		t.Error("with `outside: false`, the health check does not get the port")
	}
}

func TestLostBindStaysWatchedUntilItIsRetired(t *testing.T) {
	f := newUsageFixture(t, "lb1")
	f.pass(10, 1)
	f.own.ClientPorts = serving(443)
	f.closeShop()
	f.pass(600, 0)
	f.want("another balancer has the port", "busy", "checked", "probed")
	f.otherHasIt = false
	f.pass(1, 0)
	f.want("no balancer has the port")
}

func TestPortsOfTheFileEndTheSearch(t *testing.T) {
	for name, change := range map[string]func(*usageFixture){
		"ports is written":          func(f *usageFixture) { f.w.SetSettings(Settings{Enabled: true}) },
		"haproxy.cfg is unreadable": func(f *usageFixture) { f.own.ClientPorts = nil },
	} {
		f := newUsageFixture(t, "lb1")
		f.pass(10, 1)
		f.closeShop()
		change(f)
		f.pass(1, 1)
		f.want(name)
	}
}

func TestFailingProbeKeepsAPortWatched(t *testing.T) {
	watched := []string{"busy", "checked", "probed"}
	for clients, want := range [][]string{watched, watched, nil} {
		f := newUsageFixture(t, "lb1")
		f.pass(10, 1)
		f.pass(3, 0)
		f.w.state.Proofs = []fsm.Proof{{IP: floatingIP, Kind: fsm.ProbeFloatingIP, Port: shopPort, Lost: true}}
		f.w.clientWatches[floatingIP] = &clientWatch{ports: []uint16{shopPort}, startedAt: f.now}
		f.pass(clients, 1)
		f.pass(600, 0)
		f.want(fmt.Sprint(clients, " clients have come since the probes failed"), want...)
	}
}

func TestStandbyFollowsTheHoldersPorts(t *testing.T) {
	f := newUsageFixture(t, "lb2")
	f.w.state.Reports["lb2"] = fsm.Report{BusyPorts: []uint16{shopPort}}
	f.pass(300, 0)
	f.want("on the standby", "checked")
	f.w.state.Claims[floatingIP] = fsm.Holding{Holder: "lb1"}
	f.pass(50, 0)
	f.want("on the new holder", "checked", "probed")
	f.pass(10, 0)
	f.want("no client has followed, and the former holder's report is out of date")
}

// TestStandbyWithoutThePortDoesNotWatchIt has a deployment that removes the port here, and transfers the address.
func TestStandbyWithoutThePortDoesNotWatchIt(t *testing.T) {
	f := newUsageFixture(t, "lb2")
	f.w.state.Reports["lb2"] = fsm.Report{BusyPorts: []uint16{shopPort}}
	f.pass(1, 0)
	f.own.ClientPorts = serving(443)
	f.pass(1, 0)
	f.w.state.Claims[floatingIP] = fsm.Holding{Holder: "lb1"}
	f.pass(1, 0)
	f.want("after the transfer")
}

func TestAddressDoesNotReturnToAClosedPort(t *testing.T) {
	f := newUsageFixture(t, "lb2")
	f.w.state.Transitions = []fsm.Transition{{IP: floatingIP, From: "lb1", To: "lb2", Code: fsm.ReasonCutOff}}
	f.w.state.Proofs = []fsm.Proof{{IP: floatingIP, Kind: fsm.ProbePublicAddress, Port: shopPort}}
	f.pass(1, 0)
	f.want("on the member that was cut off", "probed")
	f.own.ClientPorts = nil
	f.pass(1, 0)
	f.want("its daemon has just restarted", "probed")
	f.own.ClientPorts = serving(443)
	f.pass(1, 0)
	f.want("the port is retired")

	f = newUsageFixture(t, "lb1")
	lostPort := fsm.Failure{Symptom: fsm.SymptomBackends, Backends: fsm.PortName(shopPort)}
	f.w.state.Transitions = []fsm.Transition{{IP: floatingIP, From: "lb2", To: "lb1", Failure: lostPort}}
	f.w.state.Reports["lb2"] = fsm.Report{ClientPorts: serving(443)}
	f.pass(1, 0)
	f.want("the former holder lacks the bind", "checked")
	f.w.state.Reports["lb2"] = fsm.Report{ClientPorts: serving(443, shopPort)}
	f.pass(1, 0)
	f.want("the former holder has the bind again")
}
