package bridge

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// idleBridge returns a bridge for one port that has no kernel, and the log of which goes to log.
func idleBridge(log *testutil.Buffer) *Bridge {
	const port = 80
	logger := hclog.New(&hclog.LoggerOptions{Output: log})
	b := &Bridge{cfg: &config.Config{Ports: []uint16{port}}, log: logger, relay: &relay{}, switched: make(chan struct{}, 1)}
	b.targets = newTargets(b.cfg.Ports, prober{}, hclog.NewNullLogger())
	b.decision.Store(&decision{mode: Off, since: time.Now()})
	b.clientAddrs.Store(new([]netip.AddrPort))
	return b
}

// TestReadyIfClientsCanBeRelayed: the log and the daemon hear that the bridge is ready when it knows where clients arrive, and
// another balancer can serve them.
func TestReadyIfClientsCanBeRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &testutil.Buffer{}
		b := idleBridge(log)
		states := make(chan fsm.Bridge)
		b.ports.Store(&[]uint16{80})
		go b.sendStates(t.Context(), states)
		wants := func(when string, ready, logged bool) {
			t.Helper()
			time.Sleep(time.Minute)
			<-states // it was made before
			if s := <-states; s.Ready != ready {
				t.Errorf("%s: the daemon hears %+v", when, s)
			}
			if strings.Contains(log.String(), "bridge ready: clients=[10.17.0.5:80]") != logged {
				t.Errorf("%s: the log is %q", when, log)
			}
		}
		lb2 := netip.MustParseAddrPort("10.114.0.3:80")
		b.targets.setPeers([]peer{{name: "lb2", address: lb2.Addr(), healthy: true}})
		wants("nothing is known", false, false)
		clients := []netip.AddrPort{netip.MustParseAddrPort("10.17.0.5:80")}
		b.clientAddrs.Store(&clients)
		go func() { _ = b.logWhenReady(t.Context()) }()
		wants("lb2 is not tested", false, false)
		b.targets.recordResult(lb2, dialect{}, ErrNoHeader)
		wants("lb2 lacks the line", false, false)
		b.targets.recordResult(lb2, dialect{}, nil)
		wants("lb2 can serve", true, true)
	})
}

// TestUsage: the time that the bridge is on counts at once.
func TestUsage(t *testing.T) {
	start := time.Unix(1, 0)
	d := decision{mode: Off, since: start}
	for _, step := range []struct {
		at           time.Duration
		down, target bool
		want         usage
	}{
		{0, true, true, usage{1, 0}},
		{3 * time.Second, true, true, usage{1, 3 * time.Second}},
		{5 * time.Second, true, false, usage{1, 5 * time.Second}}, // impossible from here on
		{9 * time.Second, true, true, usage{2, 5 * time.Second}},
		{11 * time.Second, false, true, usage{2, 7 * time.Second}},
		{12 * time.Second, false, true, usage{2, 8 * time.Second}}, // off from here on
		{time.Hour, false, true, usage{2, 8 * time.Second}},
	} {
		now := start.Add(step.at)
		if d = d.afterCheck(step.down, step.target, now); d.usageAt(now) != step.want {
			t.Errorf("after %v: %+v, want %+v", step.at, d.usageAt(now), step.want)
		}
	}
}

// TestPortsOfPrivateAddress: where clients arrive at the private address, a socket that is bound to it, such as that for
// HAProxy's peers, does not become a port that the bridge needs a target for.
func TestPortsOfPrivateAddress(t *testing.T) {
	b := idleBridge(new(testutil.Buffer))
	b.cfg.Node.Advertise = netip.MustParseAddrPort("10.0.0.1:7400")
	b.localAddrs.Store(&[]netip.Addr{b.cfg.Node.Advertise.Addr()})
	got := b.clientPorts([]netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:10000"), netip.MustParseAddrPort("0.0.0.0:443")})
	if len(got) != 1 || got[0] != 443 {
		t.Errorf("%v, want only 443", got)
	}
}
