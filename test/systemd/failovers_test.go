//go:build machines

package systemd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
	"github.com/buoy-lb/buoy/test/lab/report"
	"github.com/buoy-lb/buoy/test/testutil"
)

// failoverScene is three machines from `buoy setup`, on which the systems take turns.
type failoverScene struct {
	*scene
	cloud     *dotest.Server // nil on an own network
	balancers []*machine     // the first machines; any other is a witness
	// movedEarly is set by a fault whose preparation has moved the address already. The sample is then repeated.
	movedEarly bool
}

// failoverTable says what a table of the benchmarks measures.
type failoverTable struct {
	command string        // that measures it
	cloud   time.Duration // how long the cloud takes to move the address; 0 on an own network
	samples int           // of each fault and system
	systems []failoverSystem
	faults  []failoverFault
}

// failoverSystem is a column of a table. start starts it on machines whose services are all stopped, and waits until it is at rest.
type failoverSystem struct {
	name  string
	start func(*failoverScene)
}

// failoverFault is a row of a table. A fault without an end is one that systemd repairs.
type failoverFault struct {
	name       string
	begin, end func(*machine)
	// isBusy gives the site 2,000 further requests a second. The README has only the worse of this row and the one before it.
	isBusy bool
	// limits has the longest outage that each system may have. Systems beyond its end have no limit.
	limits []time.Duration
}

// withLimits returns a copy of the fault that has these limits.
func (f failoverFault) withLimits(limits ...time.Duration) failoverFault {
	f.limits = limits
	return f
}

func signalWorker(signal unix.Signal) func(*machine) {
	return func(m *machine) { m.must(unix.Kill(m.haproxy("--newest"), signal)) }
}

// beginFailoverFigures returns figures that say only when and where they are measured.
func beginFailoverFigures(t *testing.T) report.Failovers {
	t.Helper()
	requireMeasuring(t)
	figures := report.Failovers{Date: time.Now().UTC(), Machine: report.Machine{Cores: runtime.NumCPU()}}
	if _, err := fmt.Sscan(string(read(t, "/proc/loadavg")), &figures.Machine.Load1); err != nil {
		t.Fatal(err)
	}
	return figures
}

// measureTable lets the systems suffer each fault in turn, and adds the samples to figures. A sample over its limit fails the test,
// but is added too.
func (s *failoverScene) measureTable(figures *report.Failovers, table failoverTable) {
	s.t.Helper()
	figures.Command = table.command
	for _, system := range table.systems {
		figures.Systems = append(figures.Systems, system.name)
	}
	for _, fault := range table.faults {
		row := report.OutageRow{Fault: fault.name, Cloud: table.cloud, IsVariant: fault.isBusy, Systems: make([][]report.Trial, len(table.systems))}
		for range table.samples {
			for i, system := range table.systems {
				sample := s.takeSample(system, fault, table.cloud)
				s.t.Logf("%s; %s: %.0f ms without an answer, %d moves", fault.name, system.name, *sample.Outage, sample.Moves)
				if i < len(fault.limits) && *sample.Outage > float64(fault.limits[i].Milliseconds()) {
					s.t.Errorf("want at most %v. The log of lb2:\n%s", fault.limits[i], s.machines[1].runIgnoringStatus(daemonLog))
				}
				row.Systems[i] = append(row.Systems[i], sample)
			}
		}
		figures.Rows = append(figures.Rows, row)
	}
}

// takeSample starts the system anew, and lets it suffer the fault.
func (s *failoverScene) takeSample(system failoverSystem, fault failoverFault, cloudTime time.Duration) report.Trial {
	s.t.Helper()
	for {
		s.reset()
		system.start(s)
		if sample := s.suffer(fault, cloudTime); !s.movedEarly {
			return sample
		}
		s.t.Logf("%s; %s: the address has moved before the fault", fault.name, system.name)
	}
}

// daemonLog prints the end of the daemon's log.
const daemonLog = "journalctl --no-pager --unit buoy --lines 30 --output short-precise"

// keepFiles copies the configuration of each balancer into a folder, from which a sample restores it.
func (s *failoverScene) keepFiles(folder string) {
	runOnAll(s.balancers, fmt.Sprintf("mkdir -p %[1]s; cp -p /etc/haproxy/haproxy.cfg /etc/buoy/buoy.yaml %[1]s/", folder))
}

// installFailoverSystems boots three balancers in a cloud, and sets up buoy and keepalived.
func installFailoverSystems(empty *scene) *failoverScene {
	t := empty.t
	t.Helper()
	s := &failoverScene{scene: empty}
	s.cloud = s.bootOnDigitalOcean(0)
	routeReservedIP(t, s.cloud)
	keepApplied(t, "ip", func() string {
		at, via := s.deliver()
		if s.cloud.Holder(floatingIP) == 0 {
			return "route replace blackhole " + at
		}
		return "route replace " + at + " via " + via
	})
	s.balancers = s.machines
	s.installSystems()
	return s
}

// installOnOwnNetwork boots two balancers and a witness without a cloud, and sets up buoy and keepalived.
func installOnOwnNetwork(t *testing.T) *failoverScene {
	t.Helper()
	s := &failoverScene{scene: onLayer2(t)}
	s.balancers = s.machines[:2]
	s.machines[2].run("apt purge --yes haproxy")
	s.installSystems()
	return s
}

// installSystems sets up buoy on all machines, and keepalived on the balancers. The folder plain keeps the files from
// `buoy setup`, and the folder lan has them with `timing: lan`.
func (s *failoverScene) installSystems() {
	s.t.Helper()
	runOnHost(s.t, "sh", "-c", "echo 1024 9999 >/proc/sys/net/ipv4/ip_local_port_range") // The lab's client has the higher ports.
	s.setUp()
	s.keepFiles("plain")
	runOnAll(s.balancers, "cp -a plain lan; sed -i 's/^timing:.*/timing: lan/' lan/buoy.yaml")
	for i := range s.balancers {
		s.installKeepalived(i)
	}
}

// reset stops all services, and has the cloud put the address on lb1. Each sample begins with a new cluster, because former faults
// count.
func (s *failoverScene) reset() {
	s.t.Helper()
	s.setCloudTime(0)
	s.setFsyncDelay(0)
	runOnAll(s.machines, "systemctl stop keepalived buoy buoy-bridge; systemctl reset-failed; rm -rf /var/lib/buoy/*")
	runOnAll(s.balancers, "systemctl stop haproxy; systemctl reset-failed")
	if s.cloud == nil {
		return // lb1 gets the address because it starts first.
	}
	testutil.Eventually(s.t, "the cloud has put the address on lb1", func() bool {
		_ = s.cloud.Steal(floatingIP, firstDroplet+1) // It is refused if lb1 has the address, or another move has not ended.
		return s.cloud.Holder(floatingIP) == firstDroplet+1
	})
}

// setCloudTime sets how long the cloud, if there is one, takes to move the address.
func (s *failoverScene) setCloudTime(cloudTime time.Duration) {
	if s.cloud != nil {
		s.cloud.SetLatency(dotest.Fixed(cloudTime))
	}
}

// startBuoy forms a cluster with the files from a folder.
func (s *failoverScene) startBuoy(folder string) {
	s.t.Helper()
	bridged := folder == "bridged"
	runOnAll(s.balancers, fmt.Sprintf("cp -p %[1]s/haproxy.cfg /etc/haproxy/; cp -p %[1]s/buoy.yaml /etc/buoy/; systemctl start haproxy buoy buoy-bridge", folder))
	runOnAll(s.machines[len(s.balancers):], "systemctl start buoy")
	lb1 := s.machines[0]
	lb1.run("buoy init")
	s.awaitServedBy(lb1.name) // An address that nobody has yet could go to a member that joins.
	for _, m := range s.machines[1:] {
		m.run("buoy join " + lb1.address)
	}
	lb1.awaitStatus("all is at rest", func(v view.Status) bool {
		hasOtherBridge := func(m view.Member) bool { return m.UsesBridge != bridged }
		return hasNoFinding(v) && v.IsSettled() && v.Raft.Tolerates == 1 && v.Raft.Leader == lb1.name && !slices.ContainsFunc(v.Members, hasOtherBridge)
	})
}

// suffer causes a fault on lb1, and returns what a client has noticed of it.
func (s *failoverScene) suffer(fault failoverFault, cloudTime time.Duration) report.Trial {
	s.t.Helper()
	lb1 := s.machines[0]
	s.awaitServedBy(lb1.name)
	firstHolder := s.readHolder()
	s.setCloudTime(cloudTime)
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	var sample report.Trial
	var watchers sync.WaitGroup
	s.t.Cleanup(watchers.Wait)
	at, _ := s.deliver()
	watchers.Go(func() { sample.Outage = lab.MeasureOutage(ctx, at+":80") })
	watchers.Go(func() { sample.Moves = s.countMoves(ctx) })
	if fault.isBusy {
		for range 20 {
			watchers.Go(func() { keepBusy(ctx, "http://"+at) })
		}
	}
	time.Sleep(2*time.Second + rand.N(2*time.Second)) // The fault must not always meet the checks at the same point.
	fault.begin(lb1)
	if fault.end == nil {
		time.Sleep(cloudTime + 2*time.Second) // for a move that is not needed
		s.awaitServedBy("lb1", "lb2", "lb3")
	} else {
		testutil.Eventually(s.t, "the address has left lb1", func() bool { return s.readHolder() != firstHolder })
		s.awaitServedBy("lb2", "lb3")
		defer fault.end(lb1)
	}
	time.Sleep(500 * time.Millisecond) // The client, too, must have had an answer.
	stop()
	watchers.Wait()
	if sample.Outage == nil {
		s.t.Fatalf("%s: the client was not served at the end", fault.name)
	}
	return sample
}

// keepBusy requests url 100 times a second, on a connection that it keeps, until ctx ends.
func keepBusy(ctx context.Context, url string) {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
		if resp, err := client.Get(url); err == nil { // Requests fail during the fault.
			resp.Body.Close()
		}
	}
}

// countMoves returns how often the address has changed its holder until ctx ends.
func (s *failoverScene) countMoves(ctx context.Context) (moves int) {
	holder := s.readHolder()
	for tick := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-tick {
		if now := s.readHolder(); now != holder {
			holder = now
			moves++
		}
	}
	return moves
}

// readHolder identifies the machine that gets the clients' packets: by its droplet's ID, or on an own network by the MAC address
// in the client's ARP cache.
func (s *failoverScene) readHolder() string {
	if s.cloud != nil {
		return strconv.Itoa(s.cloud.Holder(floatingIP))
	}
	at, _ := s.deliver()
	cache, err := os.ReadFile("/proc/thread-self/net/arp") // The main thread may have booted a machine, and be in its namespace.
	if err != nil {
		s.t.Error(err)
	}
	for line := range strings.Lines(string(cache)) {
		if fields := strings.Fields(line); fields[0] == at {
			return fields[3]
		}
	}
	return ""
}

// installKeepalived writes the lab's tuned configuration on the balancer with this index. It has only the script:
// track_process does not work here, because the kernel reports ended processes only to its first namespace.
func (s *failoverScene) installKeepalived(index int) {
	s.t.Helper()
	m := s.balancers[index]
	node := lab.KeepalivedNode{
		Keepalived: lab.Tuned, Name: m.name, Interface: "eth1", Dir: "/usr/local/bin",
		Priority: 150 - 10*index, Private: netip.MustParseAddr(m.address), Address: "10.114.0.100/20", NoCloud: s.cloud == nil,
	}
	node.Monitor = true
	for other := range s.balancers {
		if other != index {
			node.Peers = append(node.Peers, netip.MustParseAddr(formatPrivateAddress(other)))
		}
	}
	config, err := node.FormatConfig()
	m.must(err)
	m.writeFile("/etc/keepalived/keepalived.conf", config)
	m.writeFile("/usr/local/bin/chk_monitor", "#!/bin/sh\n"+lab.MonitorCommand("http://127.0.0.1/buoy-health")+"\n")
	if s.cloud != nil {
		m.writeFile("/usr/local/bin/assign", fmt.Sprintf("#!/bin/sh\nexec /usr/local/bin/assign-ip %v %d\n", floatingIP, firstDroplet+index+1))
		m.writeFile("/usr/local/bin/assign-ip", assignIP)
		m.writeFile("/root/do-token", token+"\n")
	}
	m.run("chmod 755 /usr/local/bin/*; systemctl disable keepalived") // It must not start beside buoy after a power cut.
}

// startKeepalived uses the haproxy.cfg from a folder. It starts lb1 first, so that no backup asks the cloud.
func (s *failoverScene) startKeepalived(folder, advert string) {
	s.t.Helper()
	runOnAll(s.balancers, "sed -i 's/advert_int .*/advert_int "+advert+"/' /etc/keepalived/keepalived.conf")
	start := "cp -p " + folder + "/haproxy.cfg /etc/haproxy/; systemctl start haproxy; systemctl start keepalived"
	const state = `journalctl --output cat _SYSTEMD_INVOCATION_ID=$(systemctl show --property InvocationID --value keepalived) | grep STATE | tail -n 1`
	lb1, backups := s.balancers[0], s.balancers[1:]
	lb1.run(start)
	lb1.awaitOutput("it is the master", state, "Entering MASTER STATE")
	runOnAll(backups, start)
	for _, m := range backups {
		m.awaitOutput("it is a backup", state, "Entering BACKUP STATE")
	}
}
