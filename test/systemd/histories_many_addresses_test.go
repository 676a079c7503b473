//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/test/testutil"
)

// maxOverlap is how long two machines may have an address in a move. The test reads the kernels' messages that late.
const maxOverlap = 50 * time.Millisecond

// largeScene is two balancers and a witness with many floating IPs on their own network.
type largeScene struct {
	*scene
	lb1, lb2 *machine
	ips      []string

	mu sync.Mutex
	// removedAt is when each address has last left a machine, and addedAt when it has first come to one.
	removedAt, addedAt map[machineAddress]time.Time
}

type machineAddress struct {
	machine *machine
	ip      string
}

// listAddresses returns count addresses, beginning with first.
func listAddresses(first string, count int) (ips []string) {
	for ip := netip.MustParseAddr(first); len(ips) < count; ip = ip.Next() {
		ips = append(ips, ip.String())
	}
	return ips
}

// setUpLargeScene sets up a cluster with count IPv4 addresses.
func setUpLargeScene(t *testing.T, count int) *largeScene {
	t.Helper()
	s := &largeScene{scene: onLayer2(t), ips: listAddresses("10.114.1.0", count)}
	s.lb1, s.lb2 = s.machines[0], s.machines[1]
	s.deliver = func() (at, via string) { return s.ips[0], "" }
	s.machines[2].run("apt purge --yes haproxy")
	runOnAll(s.machines, "apt install ./buoy_*.deb")
	began := time.Now()
	s.lb1.run("buoy setup --yes --ip " + strings.Join(s.ips, ","))
	t.Logf("setup with %d addresses takes %v", count, time.Since(began).Round(time.Millisecond))
	for _, m := range s.machines[1:] {
		m.writeFile("/root/code", s.lb1.run("buoy invite --code-file code >/dev/null; cat code; rm code"))
		m.run("buoy setup --yes --code-file code")
	}
	s.awaitAllServedBy(s.lb1)
	s.awaitGreen()
	return s
}

// awaitAllServedBy waits until a client gets an answer of holder at each address.
func (s *largeScene) awaitAllServedBy(holder *machine) {
	s.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	for _, ip := range s.ips {
		testutil.Eventually(s.t, holder.name+" serves "+ip, func(context.Context) error {
			resp, err := client.Get("http://" + net.JoinHostPort(ip, "80"))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if by := resp.Header.Get("balancer"); resp.StatusCode != http.StatusOK || by != holder.name {
				return fmt.Errorf("%s from %q", resp.Status, by)
			}
			return nil
		})
	}
}

// watch records the changes of the balancers' addresses while do runs.
func (s *largeScene) watch(do func()) {
	s.t.Helper()
	s.removedAt, s.addedAt = map[machineAddress]time.Time{}, map[machineAddress]time.Time{}
	var readers sync.WaitGroup
	defer readers.Wait()
	done := make(chan struct{})
	defer close(done)
	for _, m := range []*machine{s.lb1, s.lb2} {
		namespace, err := netns.GetFromPid(m.systemd.PID())
		m.must(err)
		updates := make(chan netlink.AddrUpdate, 4096)
		m.must(netlink.AddrSubscribeWithOptions(updates, done, netlink.AddrSubscribeOptions{
			Namespace: &namespace, ReceiveBufferSize: 16 << 20, ReceiveBufferForceSize: true,
		}))
		m.must(namespace.Close())
		readers.Go(func() {
			for update := range updates {
				s.noteUpdate(machineAddress{m, update.LinkAddress.IP.String()}, update.NewAddr)
			}
		})
	}
	do()
}

func (s *largeScene) noteUpdate(address machineAddress, isAdded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isAdded {
		s.removedAt[address] = time.Now()
	} else if s.addedAt[address].IsZero() { // The others are renewals.
		s.addedAt[address] = time.Now()
	}
}

// wantMove causes a move from one balancer to the other. A client must then reach all addresses, and none may have
// been on both machines for long.
func (s *largeScene) wantMove(what string, from, to *machine, cause func()) {
	s.t.Helper()
	s.watch(func() {
		cause()
		s.awaitAllServedBy(to)
	})
	var overlap time.Duration
	var first, last time.Time
	for _, ip := range s.ips {
		added := s.addedAt[machineAddress{to, ip}]
		overlap = max(overlap, s.removedAt[machineAddress{from, ip}].Sub(added))
		if first.IsZero() || added.Before(first) {
			first = added
		}
		if added.After(last) {
			last = added
		}
	}
	s.t.Logf("%s: the addresses arrive within %v, and one is on both machines for %v", what, last.Sub(first), overlap)
	if overlap > maxOverlap && !hostHasStalled.Load() {
		s.t.Errorf("%s: want at most %v on both machines", what, maxOverlap)
	}
}

// wantFailover kills the HAProxy of from, and starts it again after the move.
func (s *largeScene) wantFailover(from, to *machine) {
	s.t.Helper()
	s.wantMove("HAProxy dies", from, to, from.killHAProxyForGood)
	from.run("systemctl restart haproxy")
	s.awaitGreen()
}

// wantNoLapse rests for duration. No address may leave the holder meanwhile.
func (s *largeScene) wantNoLapse(holder *machine, duration time.Duration) {
	s.t.Helper()
	s.watch(func() { s.logCost(holder, duration, "while the test hears of each renewal") })
	s.t.Logf("%d addresses have lapsed in %v", len(s.removedAt), duration)
	if len(s.removedAt) > 0 && !hostHasStalled.Load() {
		s.t.Error("want none")
	}
	s.logCost(holder, time.Minute, "while nobody listens")
	s.awaitAllServedBy(holder)
}

// logCost rests for duration, and logs how much of a core the daemon of holder has taken.
func (s *largeScene) logCost(holder *machine, duration time.Duration, when string) {
	s.t.Helper()
	share := holder.measureShare(func() { time.Sleep(duration) })
	s.t.Logf("at rest, the holder takes %.1f %% of a core %s", share, when)
}

func TestHistoryManyAddresses(t *testing.T) {
	s := setUpLargeScene(t, limits.MaxFloatingIPs)
	lb1, lb2 := s.lb1, s.lb2
	s.wantFailover(lb1, lb2)
	s.wantMove("a drain", lb2, lb1, func() { lb2.run("buoy drain") })
	lb2.run("buoy undrain; buoy transfer lb1") // After a transfer, lb1's next fault is no reason to damp it.
	s.awaitGreen()
	lb1.cutPower()
	s.awaitAllServedBy(lb2)
	lb1.switchOn()
	s.awaitGreen()
	s.wantNoLapse(lb2, 10*time.Minute)
}

func TestHistoryManyIPv6Addresses(t *testing.T) {
	s := setUpLargeScene(t, 1)
	s.ips = listAddresses("fd00::1:0", limits.MaxFloatingIPs)
	runOnHost(t, "sh", "-ec", "ip address add fd00::1/64 dev vpc nodad")
	for i, m := range s.machines[:2] {
		m.runIP(fmt.Sprintf("address add fd00::%d/64 dev eth1 nodad", i+2))
		m.run(`sed -i 's/bind :80/&\n\tbind :::80 v6only/' /etc/haproxy/haproxy.cfg; systemctl restart haproxy`)
	}
	runOnAll(s.machines, "systemctl stop buoy; rm -r /var/lib/buoy")
	runOnAll(s.machines, `sed -i 's/^floating_ip.*/floating_ips: ["`+strings.Join(s.ips, `", "`)+
		`"]/' /etc/buoy/buoy.yaml; systemctl start buoy`)
	began := time.Now()
	s.lb1.run("buoy init")
	took := time.Since(began)
	if t.Logf("buoy init takes %v", took); took > 5*time.Second && !hostHasStalled.Load() {
		t.Error("want under 5 s")
	}
	s.awaitAllServedBy(s.lb1)
	for _, m := range s.machines[1:] {
		m.run("buoy join " + s.lb1.address)
	}
	s.awaitGreen()
	s.wantFailover(s.lb1, s.lb2)
	s.wantNoLapse(s.lb2, time.Minute)
}

// TestHistoryManyAddressesUpgrade moves the addresses in each direction while the releases share the cluster.
func TestHistoryManyAddressesUpgrade(t *testing.T) {
	s := setUpLargeScene(t, 50)
	lb1, lb2, witness := s.lb1, s.lb2, s.machines[2]
	deb := packPreviousRelease(t, "released.deb")
	install := func(file string, machines ...*machine) {
		for _, m := range machines {
			m.copyToHome(deb)
			m.run("apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./" + file)
			s.awaitGreen()
		}
	}
	install("released.deb", witness, lb2, lb1)
	transfer := func(to *machine) {
		s.awaitGreen()
		to.run("buoy transfer " + to.name)
		s.awaitAllServedBy(to)
	}
	transfer(lb1)
	install("buoy_*.deb", lb2)
	s.wantMove("from the previous release", lb1, lb2, func() { transfer(lb2) })
	s.wantMove("to the previous release", lb2, lb1, func() { transfer(lb1) })
	install("buoy_*.deb", witness, lb1)
	transfer(lb1)
	s.wantFailover(lb1, lb2)
}

func TestMigrationOnOwnNetworkWithManyAddresses(t *testing.T) {
	others := strings.Join(listAddresses("10.114.1.0", limits.MaxFloatingIPs-1), "/20\n") + "/20"
	n := prepareOwnNetwork(t, "10.114.0.100/20", others)
	n.wantNoFailure("the setup", func() { n.setUp() })
	n.wantNoFailure("the hand-over", n.handOver)
	if count := n.machines[0].run("ip -oneline address show eth1 | grep -c /32"); count != "256\n" {
		t.Errorf("lb1 has %s addresses", count)
	}
}
