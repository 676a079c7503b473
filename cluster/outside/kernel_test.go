package outside

import (
	"cmp"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

var (
	floatingIP = netip.MustParseAddr("203.0.113.10")
	privateIP  = netip.MustParseAddr("192.168.1.10")
	anchorIP   = netip.MustParseAddr("10.17.0.5")
)

// fakeKernel is a Network that simulates route lookups. Its zero value is a healthy machine, which has a default route through
// eth0 and the address at which clients' packets arrive (anchorIP). The fields introduce faults.
type fakeKernel struct {
	Network
	noAddress, noRoute, noCarrier bool
	link                          string     // the interface of the default route; "" means eth0
	ruleLink                      string     // unless "", a routing rule sends the packets from anchorIP out of this interface
	source                        netip.Addr // the source address of the default route
	err                           error      // if set, every route lookup fails with this error
}

func (k *fakeKernel) Route(from, to netip.Addr) (network.Route, error) {
	switch {
	case k.err != nil:
		return network.Route{}, k.err
	case to == anchorIP && !k.noAddress:
		return network.Route{Local: true}, nil
	case k.noRoute:
		return network.Route{}, network.ErrNoRoute
	case from == anchorIP && k.ruleLink != "":
		return network.Route{Interface: k.ruleLink, Carrier: true}, nil
	}
	return network.Route{Interface: cmp.Or(k.link, "eth0"), Source: k.source, Carrier: !k.noCarrier}, nil
}

// newKernelWatcher returns a Watcher for the member lb1 on a simulated kernel. The cluster has one floating IP, ip, which is held
// by the member named holder and whose clients arrive at anchorIP, port 443.
func newKernelWatcher(kernel *fakeKernel, options Options, ip netip.Addr, holder string) *Watcher {
	options.Network = kernel
	w := New(options, Cluster{
		Self: "lb1", Ports: func() []uint16 { return []uint16{443} },
		OwnReport: func() fsm.Report { return fsm.Report{} }, ReportPorts: func(UsedPorts) {},
	})
	w.location.Store(&Location{LocalAddrs: map[netip.Addr]netip.Addr{ip: anchorIP}})
	w.addresses = []netip.Addr{ip}
	w.state.Claims = map[netip.Addr]fsm.Holding{ip: {Holder: holder}}
	w.state.Reports = map[string]fsm.Report{holder: {Health: fsm.HealthOK}}
	return w
}

// pollKernelFault makes the Watcher check its link, address and route once. It returns the first fault reported, or the zero
// value if there is none.
func pollKernelFault(w *Watcher, now time.Time) fsm.KernelFault {
	var facts fsm.Outside
	w.addKernelFaults(&facts, now)
	return append(facts.Faults, fsm.KernelFault{})[0]
}

func TestWhatCountsAsAKernelFault(t *testing.T) {
	const noAddress, noRoute = "10.17.0.5 is on no interface", "no IPv4 route to the internet"
	cloud, hook := Options{}, Options{Settings: Settings{HookRuns: true}}
	program, layer2 := Options{Carrying: CarriedByProgram}, Options{Carrying: CarriedByBuoy}
	for name, tt := range map[string]struct {
		options       Options
		ip            netip.Addr
		holder        string
		before, after fakeKernel
		want          string
	}{
		"nothing":                            {cloud, floatingIP, "lb1", fakeKernel{}, fakeKernel{}, ""},
		"no carrier":                         {cloud, floatingIP, "lb1", fakeKernel{}, fakeKernel{noCarrier: true}, "eth0 has no carrier"},
		"a standby never had the address":    {cloud, floatingIP, "lb2", fakeKernel{noAddress: true}, fakeKernel{noAddress: true}, noAddress},
		"a standby never had a route":        {cloud, floatingIP, "lb2", fakeKernel{noRoute: true}, fakeKernel{noRoute: true}, noRoute},
		"the kernel does not say":            {cloud, floatingIP, "lb1", fakeKernel{}, fakeKernel{err: errors.New("not permitted")}, ""},
		"a hook has removed it on a standby": {hook, floatingIP, "lb2", fakeKernel{}, fakeKernel{noAddress: true, noRoute: true}, ""},
		"a hook has yet to add it":           {hook, floatingIP, "lb1", fakeKernel{noAddress: true}, fakeKernel{noAddress: true}, ""},
		"the holder loses what a hook adds":  {hook, floatingIP, "lb1", fakeKernel{}, fakeKernel{noAddress: true}, noAddress},
		"the network translates it":          {program, floatingIP, "lb1", fakeKernel{noAddress: true}, fakeKernel{noAddress: true}, ""},
		"the holder loses a program's route": {program, floatingIP, "lb1", fakeKernel{}, fakeKernel{noRoute: true}, noRoute},
		"buoy adds it":                       {layer2, floatingIP, "lb1", fakeKernel{}, fakeKernel{noAddress: true}, ""},
		"a private address needs no route":   {layer2, privateIP, "lb1", fakeKernel{noRoute: true}, fakeKernel{noRoute: true}, ""},
		"a private address loses its route":  {layer2, privateIP, "lb1", fakeKernel{}, fakeKernel{noRoute: true}, noRoute},
	} {
		kernel := tt.before
		w := newKernelWatcher(&kernel, tt.options, tt.ip, tt.holder)
		pollKernelFault(w, time.Unix(0, 0))
		kernel = tt.after
		if got := pollKernelFault(w, time.Unix(1, 0)).Cause; got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestFaultLastsAfterTwoSecondsAndIsForgottenThreeAfterItsEnd(t *testing.T) {
	kernel := &fakeKernel{}
	w := newKernelWatcher(kernel, Options{}, floatingIP, "lb1")
	// Each character is one second. In routeMissing, x means that the route is missing. In want, L means that a fault is reported
	// as Lasting (the route has been missing for 2 s), n that it is reported but not as Lasting, and - that none is reported. The
	// route's brief absence at the start must not count towards the 2 s of its later absence.
	const routeMissing, want = "x.xxx....", "nnnnLnnn-"
	got := ""
	for i, missing := range routeMissing {
		kernel.noRoute = missing == 'x'
		switch fault := pollKernelFault(w, time.Unix(int64(1000+i), 0)); {
		case fault.Lasting:
			got += "L"
		case fault.Cause != "":
			got += "n"
		default:
			got += "-"
		}
	}
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
