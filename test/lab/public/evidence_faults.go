package public

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/haproxyfile"
	"github.com/buoy-lb/buoy/test/lab"
)

// This file has what the plays of evidence.go do.

// banAbove64 makes each firewall ban a source for ten minutes if it sends more than 64 SYNs in a minute.
func banAbove64(s *site) {
	s.onAll(func(b *lab.Balancer) {
		s.run(b, `nft 'add table inet bans; add chain inet bans in { type filter hook prerouting priority -300; }
			add set inet bans banned { type ipv4_addr; flags dynamic, timeout; timeout 10m; }
			add rule inet bans in iif pub %[1]s ip saddr @banned drop
			add rule inet bans in iif pub %[1]s ip saddr %[2]s meter sources { ip saddr limit rate over 64/minute burst 64 packets } add @banned { ip saddr } drop'`,
			s.MatchNewConnection(), lab.PublicNetwork)
	})
}

func loseThirtyPercent(s *site) {
	s.filter(s.lb(1).Host, "prerouting", "iif pub numgen random mod 100 < 30 drop")
	s.filter(s.lb(1).Host, "output", "oif pub numgen random mod 100 < 30 drop")
}

// routeByPrivateSide puts a default route over the private interface in front of the usual one.
func (s *site) routeByPrivateSide(b *lab.Balancer) {
	s.run(b, "ip route prepend default via %s dev vpc", lab.PrivateRouter)
}

// misroute makes the holder's answers leave by its private interface. They reach the other members, but not the internet.
func misroute(s *site) {
	s.filter(s.Router, "forward", "iif vpc oif wan drop")
	s.routeByPrivateSide(s.lb(1))
}

// rerouteWell makes the holder's answers leave by its private interface, from where they reach the internet.
func rerouteWell(s *site) {
	s.check(s.Shell(s.Internet, "ip route add 10.114.0.0/24 via 198.51.100.1"))
	s.routeByPrivateSide(s.lb(1))
}

func misrouteIPv6(s *site) {
	s.filter(s.Router, "forward", "iif vpc oif wan drop")
	s.check(s.Shell(s.Router, "ip address add fe80::1/64 dev vpc"))
	s.run(s.lb(1), "ip -6 route add default via fe80::1 dev vpc metric 1")
}

// release returns a fault that sends two commands to one HAProxy after the other, the holder last.
func release(first, second string) func(*site) {
	return func(s *site) {
		for number := len(s.Balancers); number > 0; number-- {
			s.tellHAProxy(s.lb(number), first)
			s.pause(500 * time.Millisecond)
			s.tellHAProxy(s.lb(number), second)
			s.pause(6 * time.Second)
		}
	}
}

// fillMaxconn opens more connections than HAProxy takes, and sends nothing on them. An attempt can time out before HAProxy is full,
// because its accept queue is short. So only several timeouts in a row mean that there is no more room.
func fillMaxconn(s *site) {
	s.stopOldConnection()
	for opened, failuresInARow := 0, 0; opened < 62 && failuresInARow < 3; {
		conn, err := s.dial(requestTimeout)
		if err != nil {
			failuresInARow++
			continue
		}
		s.OnClose(func() { _ = conn.Close() })
		opened, failuresInARow = opened+1, 0
	}
}

// visitInBursts is a visitor that comes for 6 s and leaves for 15 s, until the site is closed.
func visitInBursts(s *site) {
	s.wg.Go(func() {
		for s.ctx.Err() == nil {
			s.visit("/", 6*time.Second)
			s.pause(15 * time.Second)
		}
	})
}

// keepWebSockets opens 20 WebSockets. 14 s later, the server closes the connections of 8 plain requests.
func keepWebSockets(s *site) {
	for range 20 {
		conn, err := s.dial(requestTimeout)
		if err != nil {
			s.check(err)
			return
		}
		s.OnClose(func() { _ = conn.Close() })
		fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: %s\r\nConnection: upgrade\r\nUpgrade: lab\r\n\r\n", lab.SiteName)
		s.pause(300 * time.Millisecond)
	}
	s.pause(14 * time.Second)
	for range 8 {
		s.request("/broken")
		s.pause(time.Second)
	}
}

// reloadWithOldCounters lets requests fail, dumps the counters, lets more requests succeed, and then starts a new HAProxy. The
// status must be green from then on.
func reloadWithOldCounters(s *site) {
	b := s.lb(1)
	s.tellHAProxy(b, "set server app/app1 state maint")
	s.visit("/", 2*time.Second)
	s.tellHAProxy(b, "set server app/app1 state ready")
	s.pause(time.Second)
	counters, err := b.AskHAProxy("dump stats-file")
	s.check(errors.Join(err, os.WriteFile(b.Path("counters"), []byte(counters), 0o644)))
	s.visit("/", 9*time.Second)
	s.forgetWorst()
	s.check(b.ReplaceHAProxy())
}

// startSpinningHAProxy starts another HAProxy on a machine, which is always runnable, at the lowest priority.
func (s *site) startSpinningHAProxy(b *lab.Balancer) {
	other := haproxyfile.File{
		Socket: b.Path("other.sock"), MaxConnections: 10, Global: []string{"nbthread 1", "lua-load " + b.Path("spin.lua")},
		Binds: []string{":81"},
	}
	s.check(os.WriteFile(b.Path("spin.lua"), []byte("core.register_task(function() while true do core.yield() end end)\n"), 0o644))
	s.check(os.WriteFile(b.Path("other.cfg"), []byte(other.String()), 0o644))
	_, err := b.StartProgram(19, "haproxy.log", nil, sandbox.FindHAProxy(), "-db", "-f", b.Path("other.cfg"))
	s.check(err)
	s.pause(time.Second)
}

// luaScript has two actions. block waits for 0.35 s without running, and work runs for 20 ms.
const luaScript = `core.register_action("block", {"http-req"}, function()
  local child = io.popen("sleep 0.35")
  child:close()
end)
core.register_action("work", {"http-req"}, function()
  local done = os.clock() + 0.02
  while os.clock() < done do end
end)
`

// overloadAll gives each HAProxy a tenth of a core, and sends requests that need half as much again.
func overloadAll(s *site) {
	s.onAll(func(b *lab.Balancer) {
		if err := s.limitHAProxy(b); err != nil {
			s.check(fmt.Errorf("set a CPU quota: %w", err))
		}
	})
	s.wg.Go(func() {
		for clock.Sleep(s.ctx, time.Second*2/15) == nil {
			s.wg.Go(func() { s.Client.Request(s.ctx, "/work", 10*time.Second) })
		}
	})
}

// limitHAProxy moves HAProxy into a control group of its own, which gets 10 ms of each 100 ms.
func (s *site) limitHAProxy(b *lab.Balancer) error {
	root, file, quota := "/sys/fs/cgroup", "cpu.max", "10000 100000"
	if _, err := os.Stat(root + "/cpu/cpu.cfs_quota_us"); err == nil { // the first version of control groups
		root, file, quota = root+"/cpu", "cpu.cfs_quota_us", "10000"
	}
	group, err := os.MkdirTemp(root, "buoy-lab-")
	if err != nil {
		return err
	}
	s.OnClose(func() {
		b.KillHAProxy()
		for range 100 { // The group is busy until its process has ended.
			if os.Remove(group) == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	return errors.Join(
		os.WriteFile(filepath.Join(group, file), []byte(quota), 0o644),
		os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(s.findHAProxyPID(b))), 0o644))
}

// findHAProxyPID returns the ID of HAProxy's process, as the machine sees it.
func (s *site) findHAProxyPID(b *lab.Balancer) int {
	for _, p := range proc.All() {
		if s.Container && p.Parent().ID() == b.HAProxy.PID() {
			return p.ID()
		}
	}
	return b.HAProxy.PID()
}
