//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
)

// The floating IPs on the clients' switch. The router there has the host number 1, and lb1 has 2.
const (
	switchedIPv4 = "192.168.7.100"
	switchedIPv6 = "2001:db8:7::100"
)

// switchedScene is two balancers and a witness that talk on eth1. Their eth2 is on the clients' switch, and carries the
// floating IPs and the default routes. The test process is the client, and reaches that switch through a Linux router.
type switchedScene struct {
	*scene
	lb1, lb2, witness *machine
	router            *sandbox.Process // keeps the router's network namespace
}

// setUpSwitchedScene returns when lb1 serves the floating IPs and all members are at rest. deliver names the first IP.
func setUpSwitchedScene(t *testing.T, floatingIPs ...string) *switchedScene {
	t.Helper()
	s := &switchedScene{scene: newScene(t)}
	s.bootOnLayer2()
	s.lb1, s.lb2, s.witness = s.machines[0], s.machines[1], s.machines[2]
	s.witness.run("apt purge --yes haproxy")
	balancers := s.machines[:2]
	runOnAll(balancers, `sed -i 's/bind :80/&\n\tbind :::80 v6only/' /etc/haproxy/haproxy.cfg
		systemctl restart haproxy`)
	s.setUp()

	// Setup puts the floating IP on the members' network, so the operator edits the file.
	runOnAll(s.machines, "systemctl stop buoy")
	s.startRouter()
	for i, m := range s.machines {
		s.plugIn(m, i+2)
	}
	runOnAll(s.machines, `sed -i 's/eth1/eth2/; s/^floating_ip.*/floating_ips: ["`+strings.Join(floatingIPs, `", "`)+
		`"]/' /etc/buoy/buoy.yaml; systemctl start buoy`)
	s.deliver = func() (at, via string) { return floatingIPs[0], "" }
	if strings.Contains(floatingIPs[0], ":") {
		s.deliver = func() (at, via string) { return "[" + floatingIPs[0] + "]", "" }
	}
	s.awaitServedBy("lb1", "lb2")
	s.awaitGreen()
	s.lb1.run("buoy transfer lb1")
	s.awaitServedBy("lb1")
	s.awaitGreen()
	return s
}

// startRouter makes the clients' switch, and a router with the interfaces lan, on that switch, and wan, to the client.
func (s *switchedScene) startRouter() {
	s.t.Helper()
	var err error
	s.router, err = sandbox.StartProcess(exec.CommandContext(context.Background(), "sleep", "infinity"), func() error {
		return unix.Unshare(unix.CLONE_NEWNET)
	})
	s.lb1.must(err)
	s.t.Cleanup(s.router.Kill)
	runOnHost(s.t, "sh", "-ec", fmt.Sprintf(`ip link add clients type bridge mcast_snooping 0; ip link set clients up
		ip link add routerb type veth peer name lan netns %[1]d; ip link set routerb master clients up
		ip link add uplink type veth peer name wan netns %[1]d; ip link set uplink up
		ip address add 198.51.100.2/24 dev uplink; ip address add 2001:db8:8::2/64 dev uplink nodad
		ip route add 192.168.7.0/24 via 198.51.100.1; ip route add 2001:db8:7::/64 via 2001:db8:8::1`, s.router.PID()))
	s.runOnRouter(`cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding
		ip link set lo up; ip link set lan up; ip link set wan up
		ip address add 192.168.7.1/24 dev lan; ip address add 2001:db8:7::1/64 dev lan nodad
		ip address add 198.51.100.1/24 dev wan; ip address add 2001:db8:8::1/64 dev wan nodad`)
}

// plugIn connects eth2 of m to the clients' switch, and gives it this host number and the default routes.
func (s *switchedScene) plugIn(m *machine, host int) {
	s.t.Helper()
	runOnHost(s.t, "sh", "-ec", fmt.Sprintf(`ip link add %[1]sb type veth peer name eth2 netns %[2]d
		ip link set %[1]sb master clients up`, m.name, m.systemd.PID()))
	m.run(fmt.Sprintf(`ip link set eth2 up
		ip address add 192.168.7.%[1]d/24 dev eth2; ip address add 2001:db8:7::%[1]d/64 dev eth2 nodad
		ip route replace default via 192.168.7.1; ip route add default via 2001:db8:7::1`, host))
}

// runOnRouter runs a shell script with the test host's programs in the router's network, and returns its output.
func (s *switchedScene) runOnRouter(script string) string {
	s.t.Helper()
	ctx, cancel := contextWithWaitLimit(s.t)
	defer cancel()
	target := strconv.Itoa(s.router.PID())
	out, err := exec.CommandContext(ctx, "nsenter", "--target", target, "--net", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		s.t.Fatalf("the router: %s: %v\n%s", script, err, out)
	}
	return string(out)
}

// setPort sets the port of m on the clients' switch "down", which takes the carrier from its eth2, or "up".
func (s *switchedScene) setPort(m *machine, state string) {
	s.t.Helper()
	runOnHost(s.t, "ip", "link", "set", m.name+"b", state)
}

// setSwitch sets all ports of the clients' switch "down" or "up", including the router's.
func (s *switchedScene) setSwitch(state string) {
	s.t.Helper()
	runOnHost(s.t, "ip", "link", "set", "routerb", state)
	for _, m := range s.machines {
		s.setPort(m, state)
	}
}

// measureWait returns how long it takes from now until a client gets an answer from ip, or waitLimit if none does. It
// begins a request every 50 ms, so that the wait for a lost packet does not count.
func (s *switchedScene) measureWait(ip string) time.Duration {
	began := time.Now()
	ctx, stop := contextWithWaitLimit(s.t)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer stop()
	client := http.Client{Timeout: 900 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	for tick := time.Tick(50 * time.Millisecond); ; {
		requests.Go(func() {
			if resp, err := client.Get("http://" + net.JoinHostPort(ip, "80")); err == nil {
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					stop()
				}
			}
		})
		select {
		case <-ctx.Done():
			return time.Since(began)
		case <-tick:
		}
	}
}

// wantServedWithin fails the test unless a client gets an answer from ip within limit from now.
func (s *switchedScene) wantServedWithin(limit time.Duration, ip string) {
	s.t.Helper()
	wait := s.measureWait(ip)
	s.t.Logf("%s answers after %v", ip, wait.Round(time.Millisecond))
	if wait >= waitLimit {
		s.t.FailNow()
	}
	if hostHasStalled.Load() {
		limit += 3 * time.Second // A stall may cost an election.
	}
	if wait > limit {
		s.t.Errorf("want at most %v", limit)
	}
}
