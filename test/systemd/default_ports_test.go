//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file have a buoy.yaml without the keys ports, checks and monitor_optional.

const (
	shopPort   = 8443
	closedShop = "input iifname eth1 tcp dport 8443 drop"
	// shopForClients admits only the clients to the shop, and not the members.
	shopForClients = "input iifname eth1 tcp dport 8443 ip saddr 10.114.0.2-10.114.0.4 drop"
	// removeShop is a script for editHAProxy.
	removeShop = `/^frontend shop/,/default_backend/d`
	// exampleCheck is the check of the examples.
	exampleCheck = "checks:\n  - haproxy: {monitor: 'http://127.0.0.1:80/buoy-health'}\n"
	// doctorInOneLine prints the doctor's findings without line breaks.
	doctorInOneLine = "buoy doctor | tr -s '\n ' ' '"
	// quietTime is longer than buoy needs to move the address for a closed port.
	quietTime = 20 * time.Second
)

// handMadeSite is a cluster that was installed as in docs/by-hand.md. HAProxy has a second frontend, the shop.
type handMadeSite struct {
	*scene
	cloud         *dotest.Server
	lb1, lb2, lb3 *machine
}

// installByHand installs three machines whose buoy.yaml has the required keys, distinct priorities, and these lines.
// monitorPath is the monitor-uri of the site, or "".
func installByHand(t *testing.T, lines, monitorPath string) *handMadeSite {
	t.Helper()
	h := &handMadeSite{}
	h.scene, h.cloud = onDigitalOcean(t, time.Second)
	routeReservedIP(t, h.cloud)
	h.lb1, h.lb2, h.lb3 = h.machines[0], h.machines[1], h.machines[2]
	secret := newSecret(t)
	runOnAll(h.machines, "apt install -y ./buoy_*.deb")
	for i, m := range h.machines {
		if monitorPath != "" {
			m.run(`sed -i 's|^\s*bind :80$|&\n\tmonitor-uri ` + monitorPath + `|' /etc/haproxy/haproxy.cfg`)
		}
		m.addFrontend("shop", ":8443")
		m.writeFile("/root/secret", secret)
		m.writeFile("/root/do-token", token)
		const file = "cluster: web\nnode: {id: %s, listen: %s}\npriority: %d\nfloating_ips: [%s]\n" +
			"provider: {digitalocean: {}}\n%s"
		m.writeFile("/root/buoy.yaml", fmt.Sprintf(file, m.name, m.address, 110-5*i, floatingIP, lines))
		m.run("install -m 600 -o buoy -t /etc/buoy secret do-token; install -m 644 buoy.yaml /etc/buoy")
		m.run("systemctl enable --now buoy")
	}
	h.lb1.run("buoy init")
	h.lb2.run("buoy join " + h.lb1.address)
	h.lb3.run("buoy join " + h.lb1.address)
	h.lb1.awaitHealthy("lb1")
	keepApplied(t, "ip", func() string {
		at, via := h.deliver()
		return "route replace " + at + " via " + via
	})
	return h
}

// portClient requests a page from one port of the floating IP ten times a second.
type portClient struct {
	stop     func()
	servedAt atomic.Pointer[time.Time] // when the last successful request began
}

func (h *handMadeSite) startClient(port int) *portClient {
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	c := &portClient{stop: func() { cancel(); running.Wait() }}
	c.servedAt.Store(new(time.Time))
	h.t.Cleanup(c.stop)
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	url := "http://" + net.JoinHostPort(anchor.String(), strconv.Itoa(port))
	running.Go(func() {
		for tick := time.NewTicker(100 * time.Millisecond); ctx.Err() == nil; <-tick.C {
			began := time.Now()
			if resp, err := client.Get(url); err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
				c.servedAt.Store(&began)
			}
		}
	})
	return c
}

// startShopping starts clients of the site and of the shop, and waits until the shop is watched and probed.
func (h *handMadeSite) startShopping() *portClient {
	h.t.Helper()
	h.startClient(80)
	shop := h.startClient(shopPort)
	h.lb1.awaitShopWatched(true)
	h.wantCalmFor(quietTime, "the members begin to probe the shop")
	return shop
}

// awaitShopWatched waits until the status lists the shop's port for all balancers, or no longer lists it.
func (m *machine) awaitShopWatched(want bool) {
	m.t.Helper()
	m.awaitStatus(fmt.Sprint("the shop is watched: ", want), func(v view.Status) bool {
		if v.Backends == nil {
			return !want
		}
		for _, row := range v.Backends.InUse {
			if row.Name == fsm.PortName(shopPort) {
				return want
			}
		}
		return !want
	})
}

func (h *handMadeSite) holder() *machine {
	return h.machines[h.cloud.Holder(floatingIP)-firstDroplet-1]
}

// wantServedAfter causes a fault, and waits until the client is served by the machine next.
func (h *handMadeSite) wantServedAfter(fault func(), client *portClient, next *machine) {
	h.t.Helper()
	began := time.Now()
	fault()
	testutil.Eventually(h.t, "a move to "+next.name, func() bool { return h.holder() == next })
	moved := time.Now()
	testutil.Eventually(h.t, "service", func() bool { return client.servedAt.Load().After(moved) })
	h.t.Logf("%s serves %.1f s after the fault", next.name, time.Since(began).Seconds())
}

// wantCalmFor fails the test if the address moves within the time d, or if the status is red.
func (h *handMadeSite) wantCalmFor(d time.Duration, what string) {
	h.t.Helper()
	holder := h.holder()
	for began := time.Now(); time.Since(began) < d; time.Sleep(500 * time.Millisecond) {
		if health := holder.currentStatus().Health; h.holder() != holder || health == view.HealthDegraded {
			shown := holder.runIgnoringStatus("buoy status; buoy history")
			h.t.Fatalf("%s, after %v:\n%s", what, time.Since(began), shown)
		}
	}
}

func TestHistoryDefaultPortBehindAFirewall(t *testing.T) {
	h := installByHand(t, exampleCheck, "/buoy-health")
	shop := h.startShopping()
	h.wantCalmFor(quietTime, "the limit on probes delays those of the holder's own address")
	h.lb1.awaitOutput("the doctor shows the ports", doctorInOneLine, "buoy watches the ports 80 and 8443")
	h.wantServedAfter(func() { h.lb1.addFirewallRules(closedShop) }, shop, h.lb2)
	h.lb1.run("systemctl restart buoy")
	h.wantCalmFor(quietTime, "the former holder has restarted")
	shop.stop()
	h.wantCalmFor(quietTime, "the clients have just gone")
	h.lb2.awaitShopWatched(false)
	h.wantCalmFor(quietTime, "the clients have gone")
	h.lb1.removeFirewallRules()
	h.awaitServedBy("lb1")
}

// TestHistoryDefaultPortClosedOnTwo has a standby that closes the port as well, which nobody knows before the move.
func TestHistoryDefaultPortClosedOnTwo(t *testing.T) {
	h := installByHand(t, "", "")
	shop := h.startShopping()
	h.lb2.addFirewallRules(closedShop)
	h.lb1.addFirewallRules(closedShop)
	h.lb3.awaitStatus("the first move", func(view.Status) bool { return h.holder() == h.lb2 })
	h.lb3.awaitStatusText("If you have closed a port on purpose")
	h.wantServedAfter(func() {}, shop, h.lb3)
	h.awaitServedBy("lb3")
}

func TestHistoryDefaultPortLosesItsBind(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	shop := h.startShopping()

	h.lb1.run("buoy pause")
	h.lb1.editHAProxy(removeShop)
	isRed := func(v view.Status) bool { return v.Health == view.HealthDegraded }
	h.lb1.awaitStatus("the closed port is an outage", isRed)
	for began := time.Now(); time.Since(began) < 75*time.Second; time.Sleep(time.Second) {
		if !isRed(h.lb1.currentStatus()) {
			t.Fatalf("after %v:\n%s", time.Since(began), h.lb1.runIgnoringStatus("buoy status"))
		}
	}
	h.lb1.awaitStatusText("remove its bind on each balancer")
	h.wantServedAfter(func() { h.lb1.run("buoy resume") }, shop, h.lb2)
	shop.stop()
	h.wantCalmFor(time.Minute+quietTime, "the clients have gone")
	for range 3 {
		h.lb1.run("systemctl restart buoy")
		h.wantCalmFor(quietTime/4, "the former holder has restarted")
	}
	h.lb1.addFrontend("shop", ":8443")
	h.awaitServedBy("lb1")
}

func TestHistoryDefaultPortsWithoutClients(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	for _, m := range h.machines {
		m.addFrontend("closed", ":9001")
		m.addFrontend("retired", ":9002")
	}
	h.lb1.run(`printf '\nlisten stats\n\tbind :8404\n\tstats enable\n\tstats uri /\n' >>/etc/haproxy/haproxy.cfg`)
	h.lb1.addFrontend("local", "127.0.0.1:8081")
	h.startClient(8404) // a dashboard
	shop := h.startShopping()
	shop.stop()
	lastClient := time.Now()

	for _, m := range h.machines {
		m.addFirewallRules("input iifname eth1 tcp dport 9001 drop")
		m.editHAProxy(`/^frontend retired/,$d`)
		h.wantCalmFor(quietTime, "ports without clients are closed on "+m.name)
	}
	h.wantCalmFor(time.Until(lastClient.Add(time.Minute)), "the shop has no clients")
	h.lb1.editHAProxy(removeShop)
	h.wantCalmFor(quietTime, "the shop is retired a minute after its last client")
}

func TestHistoryDefaultPortIsAddedAndRetired(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	h.startShopping()
	retire := func(machines ...*machine) {
		for _, m := range machines {
			m.editHAProxy(removeShop)
			h.wantCalmFor(8*time.Second, "the shop is removed on "+m.name)
		}
		h.wantCalmFor(quietTime/2, "the shop is removed, on the holder last")
	}
	retire(h.lb3, h.lb2, h.lb1)
	for _, m := range h.machines {
		m.addFrontend("shop", ":8443")
		h.wantCalmFor(quietTime*3/4, "the shop is added on "+m.name)
	}
	h.awaitGreen()
	h.lb3.cutPower() // The last reports of lb3 and lb2 have the shop.
	h.lb2.run("systemctl stop haproxy")
	retire(h.lb1)
}

func TestHistoryDefaultPortAdmitsOnlyClients(t *testing.T) {
	h := installByHand(t, exampleCheck, "/buoy-health")
	h.lb2.addFirewallRules(shopForClients)
	shop := h.startShopping()
	h.wantCalmFor(quietTime, "a standby admits only the clients")
	h.wantServedAfter(func() { h.lb1.run("buoy transfer lb2") }, shop, h.lb2)
	h.wantCalmFor(2*quietTime, "the holder admits only the clients")
}

// TestHistoryDefaultPortInTCPMode wants no connection of buoy's at a server that may ban the sender.
func TestHistoryDefaultPortInTCPMode(t *testing.T) {
	h := installByHand(t, exampleCheck, "/buoy-health")
	var strangers atomic.Int32
	server := &http.Server{
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				strangers.Add(-1) // Each connection of the test's client has one such request.
			}
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				strangers.Add(1)
			}
		},
	}
	listener, err := net.Listen("tcp", backend1+":3306")
	h.lb1.must(err)
	go server.Serve(listener)
	defer server.Close()
	for _, m := range h.machines {
		m.editHAProxy(removeShop)
		m.editHAProxy(`$a listen shop\n\tmode tcp\n\tbind :8443\n\tserver db ` + backend1 + ":3306")
	}
	shop := h.startShopping()
	h.wantCalmFor(quietTime, "the shop is watched")
	h.lb1.run("systemctl restart buoy")
	h.lb1.awaitHealthy("lb1")
	h.lb1.awaitShopWatched(true)
	shop.stop()
	if n := strangers.Load(); n != 0 {
		t.Errorf("the server has had %d connections without a client", n)
	}
}

func TestHistoryDefaultPortWithTheBridge(t *testing.T) {
	h := installByHand(t, exampleCheck, "/buoy-health")
	for _, m := range h.machines {
		t.Log(m.run("buoy setup --bridge --yes"))
		m.run("! grep ^ports: /etc/buoy/buoy.yaml")
	}
	shop := h.startShopping()
	h.awaitGreen()
	h.lb1.run("systemctl stop haproxy")
	stopped := time.Now()
	testutil.Eventually(t, "the bridge serves the shop", func() bool { return shop.servedAt.Load().After(stopped) })
	if h.holder() != h.lb1 {
		t.Fatal("the shop was served only after a move")
	}
	h.lb1.run("systemctl start haproxy")
	h.wantCalmFor(quietTime, "HAProxy has restarted")
}

func TestHistoryDefaultsWithUnreadableFile(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	h.startShopping()
	runOnAll(h.machines, "chmod 600 /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	h.lb1.awaitShopWatched(false)
	h.lb1.editHAProxy(removeShop)
	h.wantCalmFor(quietTime, "haproxy.cfg is unreadable")
	h.lb1.awaitOutput("the doctor says what is missing", doctorInOneLine, "buoy cannot read haproxy.cfg")
	h.checkFailover()
}

func TestHistoryDefaultsBesideThePreviousRelease(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	deb := packPreviousRelease(t, "released.deb")
	for _, m := range h.machines[1:] {
		m.copyToHome(deb)
		replacesDaemon("apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb")(m)
	}
	h.lb1.awaitHealthy("lb1")
	h.startShopping()
	h.wantCalmFor(quietTime, "only the holder has the new release")
	h.checkFailover()
}

// tellHAProxy sends a command to the stats socket.
func (m *machine) tellHAProxy(command string) {
	m.t.Helper()
	conn, err := net.Dial("unix", m.statsSocket())
	m.must(err)
	defer conn.Close()
	_, err = conn.Write([]byte(command + "\n"))
	m.must(err)
	_, _ = conn.Read(make([]byte, 1)) // HAProxy answers when it has obeyed.
}

func (m *machine) statsSocket() string {
	return fmt.Sprintf("/proc/%d/root/run/haproxy/admin.sock", m.systemd.PID())
}

func (m *machine) awaitDefaultMonitor(url string) {
	m.t.Helper()
	m.awaitOutput("the default check has its URL", "journalctl --unit buoy | grep 'default check' | tail -n 1", url)
}

func TestHistoryDefaultCheckUsesTheMonitor(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	for _, m := range h.machines {
		m.awaitDefaultMonitor("http://127.0.0.1:80/buoy-health")
	}
	t.Log(h.lb1.run("buoy check"))
	h.lb1.awaitOutput("the doctor shows the URL", doctorInOneLine, "requests http://127.0.0.1:80/buoy-health")

	var taken []net.Conn
	for range 10 {
		conn, err := net.Dial("unix", h.lb1.statsSocket())
		h.lb1.must(err)
		taken = append(taken, conn)
	}
	h.wantCalmFor(quietTime/2, "the slots of the stats socket are taken")
	for _, conn := range taken {
		conn.Close()
	}

	// The frontend with the URL has no clients, and is retired in favour of the shop.
	shop := h.startClient(shopPort)
	for _, m := range h.machines {
		m.editHAProxy(`s/bind :80$/bind 127.0.0.1:81/; s|^frontend shop|&\n\tmonitor-uri /buoy-health|`)
		m.awaitDefaultMonitor("http://127.0.0.1:8443/buoy-health")
	}
	h.wantCalmFor(quietTime/2, "the URL has changed")
	h.wantServedAfter(func() { h.lb1.tellHAProxy("disable frontend shop") }, shop, h.lb2)
	h.wantCalmFor(quietTime+5*time.Second, "the frontend of the preferred balancer is disabled")
}

func TestHistoryDefaultCheckAtAnIdleFrontend(t *testing.T) {
	h := installByHand(t, "", "/buoy-health")
	h.lb1.awaitDefaultMonitor("http://127.0.0.1:80/buoy-health")
	shop := h.startClient(shopPort)
	h.lb1.awaitShopWatched(true)
	for _, m := range h.machines {
		m.tellHAProxy("disable frontend www")
	}
	h.wantCalmFor(quietTime, "the frontend with the monitor-uri has no clients, and is disabled")
	h.wantServedAfter(func() { h.lb1.run("systemctl stop haproxy") }, shop, h.lb2)
}

// TestHistoryDefaultCheckWithAnotherMonitor has the monitor-uri of a CDN, which answers 503 during a maintenance.
func TestHistoryDefaultCheckWithAnotherMonitor(t *testing.T) {
	h := installByHand(t, "", "/cdn")
	site := h.startClient(80)
	h.lb1.editHAProxy(`s|monitor-uri /cdn|&\n\tmonitor fail if TRUE|`)
	h.wantCalmFor(quietTime, "another monitor-uri answers 503")
	h.wantServedAfter(func() { h.lb1.tellHAProxy("disable frontend www") }, site, h.lb2)
	h.wantCalmFor(quietTime+5*time.Second, "the frontend of the preferred balancer is disabled")
}

func TestHistoryDefaultMonitorIsRemoved(t *testing.T) {
	h := installByHand(t, exampleCheck, "/buoy-health")
	site := h.startClient(80)
	const answers = `s|monitor-uri /buoy-health|http-request return status %d if { path /buoy-health }|`
	for _, m := range slices.Concat(h.machines[1:], h.machines[:1]) {
		m.editHAProxy(fmt.Sprintf(answers, http.StatusNotFound))
	}
	h.wantCalmFor(quietTime, "the application answers 404")
	if status := h.lb1.runIgnoringStatus("buoy status"); !strings.Contains(status, "monitor-uri") {
		t.Errorf("the status does not warn:\n%s", status)
	}
	h.wantServedAfter(func() { h.lb1.run("systemctl stop haproxy") }, site, h.lb2)
	h.wantServedAfter(func() { h.lb2.editHAProxy("s/status 404/status 500/") }, site, h.lb3)
}
