//go:build machines

package systemd

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// In the histories of this file, buoy must neither wait too long, nor take something slow or full for dead. They log how long each
// failover takes.

func TestHistoryThreeFirewallDrills(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	for range 3 {
		h.staysFor(50 * time.Second)
		h.failsOver(closeFirewall, "").removeFirewallRules()
	}
	h.wantMoves(3)
}

func TestHistoryFaultAfterANullRoute(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.beginNullRoute()
	h.lb1.awaitOutput("the null route has followed the address twice", "sleep 1; buoy status --json", "buoy waits 1m0s")
	h.staysFor(40 * time.Second)
	h.endNullRoute()
	h.staysFor(70 * time.Second)
	h.failsOver(closeFirewall, "")
}

func TestHistoryRuleDeniesEveryRequest(t *testing.T) {
	h := beginHistory(t, 110, 105, 100)
	h.stays()
	h.failsOver(func(m *machine) { m.editHAProxy(`s/^\tdefault_backend/\thttp-request deny deny_status 503\n&/`) }, fsm.ReasonPoorTarget)
	h.staysFor(70 * time.Second)
	h.wantMoves(1)
}

func TestHistoryTransferAfterABadReload(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb2.editHAProxy("s/:8080/:8081/")
	t.Log(h.lb2.run("sleep 2; buoy transfer --no-wait lb2"))
	h.wantMoves(2)
	h.awaitServedBy("lb1", "lb3")
	t.Log(h.lb2.run("buoy history"))
}

func TestHistoryTransferEndsDamping(t *testing.T) {
	h := beginHistory(t, 100, 100)
	runOnAll(h.machines, "systemctl disable --now buoy-bridge") // Its grace period would hide the wait.
	stopHAProxy := func(m *machine) { m.run("systemctl stop haproxy") }
	for range 4 {
		h.failsOver(stopHAProxy, fsm.ReasonWaiting).run("systemctl start haproxy")
		h.staysFor(10 * time.Second)
	}
	commands := h.lb1.awaitFindingCode(view.HealthWarning, view.Damped, h.lb2).Commands
	t.Log(h.lb1.run(commands[len(commands)-1]))
	h.lb1.awaitHealthy("lb1")
	h.wantMoves(4)
	h.failsOver(stopHAProxy, "")
}

func TestHistorySlowAPI(t *testing.T) {
	const delay = 7 * time.Second
	h := &history{scene: newScene(t)}
	h.cloud = h.bootOnDigitalOcean(time.Second)
	h.cloud.Inject(dotest.Fault{
		Method: http.MethodPost, Droplet: firstDroplet + 3, Count: 1, Delay: delay, Effect: dotest.Refuse, Status: http.StatusBadGateway,
	})
	h.cloud.Inject(dotest.Fault{Delay: delay})
	h.setUp()
	h.machines[0].awaitHealthy("lb1")
	t.Log(h.machines[1].run("buoy doctor"))
	began := time.Now()
	h.failsOver(func(m *machine) { m.run("systemctl stop haproxy") }, "").run("systemctl start haproxy")
	h.machines[0].awaitHealthy("lb3")
	if writes := h.cloud.Writes(began); len(writes) != 2 {
		t.Errorf("want one write that fails and one that succeeds, got %+v", writes)
	}
	t.Log(h.machines[0].run("buoy transfer lb1"))
}

func TestHistoryPoolsFillMaxconn(t *testing.T) {
	h := &history{scene: newScene(t)}
	h.cloud = h.bootOnDigitalOcean(time.Second)
	// The pools are the only clients, and buoy's own requests reach no server.
	runOnAll(h.machines, `sed -i 's|^\tdefault_backend|\thttp-request redirect location /x if METH_HEAD\n&|' /etc/haproxy/haproxy.cfg
		printf 'listen db\n\tmode tcp\n\tbind :5432\n\tmaxconn 20\n\tserver s1 `+backend1+`:8080 check\n' >>/etc/haproxy/haproxy.cfg
		systemctl reload haproxy`)
	h.setUp()
	h.applySetupAdvice()
	h.awaitServedBy("lb1")
	lb1 := h.machines[0]
	for range 20 {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", anchor.String()+":5432")
		lb1.must(err)
		t.Cleanup(func() { conn.Close() })
		_, err = io.WriteString(conn, "GET "+endless+" HTTP/1.1\r\nHost: db\r\n\r\n")
		lb1.must(err)
		time.Sleep(400 * time.Millisecond) // The pools fill up steadily.
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		if lb1.currentStatus().Health == view.HealthDegraded {
			t.Fatal(lb1.runIgnoringStatus("buoy status"))
		}
	}
	h.wantMoves(0)
}

func TestHistoryReloadFindsAPortTaken(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb1.run(`printf 'listen taken\n\tbind ` + pages + `\n' >>/etc/haproxy/haproxy.cfg`)
	for _, prepare := range []string{"true", "systemctl disable --now buoy-bridge", "true"} {
		h.lb1.run(prepare)
		h.lb1.runIgnoringStatus("systemctl reload haproxy") // Whether that reports the failure depends on HAProxy's version.
		h.stays()
		h.awaitServedBy("lb1")
	}
	h.lb1.awaitOutput("the reloads have failed", "journalctl -u haproxy", "cannot bind socket")
	h.wantMoves(0)
}

func (m *machine) currentStatus() view.Status {
	m.t.Helper()
	return m.awaitStatus("any status", func(view.Status) bool { return true })
}

func closeFirewall(m *machine) { m.addFirewallRules(closedFirewall) }

// editHAProxy changes haproxy.cfg with a script for sed(1), and reloads HAProxy.
func (m *machine) editHAProxy(script string) {
	m.t.Helper()
	m.run("sed -i '" + script + "' /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
}

func (h *history) holder() *machine { return h.machines[h.cloud.Holder(floatingIP)-firstDroplet-1] }

// failsOver causes a fault on the holder, waits until another machine serves, and returns the former holder. Meanwhile the address
// may wait only for the reason allowed, and for 30 s at most.
func (h *history) failsOver(fault func(*machine), allowed fsm.Code) *machine {
	h.t.Helper()
	former, began := h.holder(), time.Now()
	fault(former)
	testutil.Eventually(h.t, "a failover", func() bool {
		if w := former.currentStatus().Addresses[0].Wait; w != nil && w.Until != nil && h.holder() == former {
			if w.Code != allowed || time.Until(*w.Until) > 31*time.Second {
				h.t.Fatalf("the address waits:\n%s", former.runIgnoringStatus("buoy status"))
			}
		}
		return h.holder() != former
	})
	h.awaitServedBy(h.holder().name)
	h.t.Logf("%s serves %.1f s after the fault on %s", h.holder().name, time.Since(began).Seconds(), former.name)
	return former
}

// staysFor wants no move for the time d.
func (h *history) staysFor(d time.Duration) {
	h.t.Helper()
	holder := h.holder()
	h.watchAddress(d, func() bool { return h.holder() != holder })
}
