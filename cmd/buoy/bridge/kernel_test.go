package bridge

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	web    = "http://" + anchor + ":80/"
	secure = "https://" + anchor + ":443/"
	webIP6 = "http://[" + floatingIPv6 + "]:80/"
)

// fault is a way in which HAProxy on lb1 can fail.
type fault struct {
	name           string
	damage, repair func()
	limit          time.Duration // of the outage, for the benchmark
}

func (s *site) faults() []fault {
	signal := func(sig syscall.Signal) func() {
		return func() { s.must(s.haproxy["lb1"].process.Process.Signal(sig)) }
	}
	restart := func() { s.kill(s.haproxy["lb1"].process); s.startHAProxy("lb1", "") }
	const short, hang = 50 * time.Millisecond, 100 * time.Millisecond
	return []fault{
		{"killed", signal(syscall.SIGKILL), restart, short},
		{"hung", signal(syscall.SIGSTOP), signal(syscall.SIGCONT), hang},
		{"draining", func() {
			conn, err := s.dial(s.client, anchor+":80") // otherwise it ends at once
			s.must(err)
			s.t.Cleanup(func() { conn.Close() })
			signal(syscall.SIGUSR1)()
		}, restart, short},
		{"frontend disabled", func() { s.haproxyCommand("disable frontend www") }, func() { s.haproxyCommand("enable frontend www") }, short},
	}
}

// TestE2EClientsAreServedWhileHAProxyIsDown breaks HAProxy in each way, and repairs it.
func TestE2EClientsAreServedWhileHAProxyIsDown(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.timeout = time.Second
	for _, f := range s.faults() {
		s.waitAnswer(web, "lb1 "+clientIPv4)
		f.damage()
		s.waitAnswer(web, "lb2 "+clientIPv4)
		s.waitAnswer(secure, "lb2 "+clientIPv4)
		s.waitAnswer(webIP6, "lb2 "+clientIPv6)
		testutil.Eventually(s.t, "the clients' addresses in lb2's log", func() bool {
			log := s.haproxy["lb2"].log.String()
			return strings.Contains(log, clientIPv4+":") && strings.Contains(log, clientIPv6+":")
		})
		f.repair()
		s.waitAnswer(web, "lb1 "+clientIPv4)
		s.waitAnswer(secure, "lb1 "+clientIPv4)
	}
}

// TestE2ENothingIsLostWhenHAProxyReturns: from the bridge's first answer on, every request is answered, also while
// HAProxy starts again.
func TestE2ENothingIsLostWhenHAProxyReturns(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	for _, down := range []time.Duration{400 * time.Millisecond, 2 * time.Second} {
		s.waitAnswer(web, "lb1 "+clientIPv4)
		s.kill(s.haproxy["lb1"].process)
		began := time.Now()
		s.waitAnswer(web, "lb2 "+clientIPv4)
		started := make(chan struct{})
		go func() {
			defer close(started)
			time.Sleep(time.Until(began.Add(down)))
			s.startHAProxy("lb1", "")
		}()
		for answer := ""; answer != "lb1 "+clientIPv4; {
			if answer = s.get(web); !strings.HasSuffix(answer, clientIPv4) {
				t.Errorf("down for %v: after %v %q", down, time.Since(began), answer)
				break
			}
		}
		<-started
	}
}

// TestE2EReloadsLoseNothing, whether the bridge takes one for a fault or not.
func TestE2EReloadsLoseNothing(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.startHAProxy("lb1", "", "-W")
	s.startHAProxy("lb2", expectProxy)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("bridge ready")
	stop := make(chan struct{})
	go func() {
		defer close(stop)
		for range 10 {
			time.Sleep(200 * time.Millisecond)
			_ = s.haproxy["lb1"].process.Process.Signal(syscall.SIGUSR2)
		}
	}()
	if answers, failed := s.requests(stop, patience); len(answers) == 0 || failed > 0 {
		t.Errorf("%d of %d requests failed", failed, failed+len(answers))
	}
}

// TestE2EOpenConnectionsSurvive both switches: one that HAProxy has, and one that is relayed.
func TestE2EOpenConnectionsSurvive(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.serveFiles(s.lb1)
	s.serveFiles(s.lb2)
	s.waitAnswer(web, "lb1 "+clientIPv4)
	direct := s.download()
	s.must(s.haproxy["lb1"].process.Process.Signal(syscall.SIGUSR1)) // it goes on with the download
	s.waitAnswer(web, "lb2 "+clientIPv4)
	relayed := s.download()
	s.daemon.Close()
	s.startHAProxy("lb1", "") // at the port that the relayed connection has
	s.waitAnswer(web, "lb1 "+clientIPv4)
	s.haproxyCommand("disable frontend www")
	s.waitAnswer(web, "lb2 "+clientIPv4) // without the daemon, too
	for name, finish := range map[string]func() (int, error){"HAProxy's": direct, "the relayed": relayed} {
		if n, err := finish(); n != fileSize || err != nil {
			t.Errorf("%s download: %d bytes, %v; want %d", name, n, err, fileSize)
		}
	}
}

// firewall lets in HAProxy's ports and nothing else, and forwards nothing.
const firewall = `table inet filter {
	chain input {
		type filter hook input priority 0; policy drop
		ct state established,related accept
		iifname "lo" accept
		tcp dport {80, 443} accept
		icmpv6 type {nd-neighbor-solicit, nd-neighbor-advert} accept
	}
	chain forward { type filter hook forward priority 0; policy drop; }
}`

// TestE2EFirewall: the bridge needs no port of its own, and a firewall that is reloaded cuts no connection.
func TestE2EFirewall(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	nft := func(rules string) {
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = strings.NewReader(rules)
		s.must(s.lb1.Do(cmd.Run))
	}
	nft(firewall)
	s.serveFiles(s.lb2)
	s.waitAnswer(web, "lb1 "+clientIPv4)
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(web, "lb2 "+clientIPv4)
	relayed := s.download()
	nft("flush ruleset")
	nft(firewall)
	if n, err := relayed(); n != fileSize || err != nil {
		t.Errorf("download: %d bytes, %v; want %d", n, err, fileSize)
	}
	s.waitAnswer(web, "lb2 "+clientIPv4)
}

// TestE2EKernelRemovesTheProgram when the bridge is killed while it is on.
func TestE2EKernelRemovesTheProgram(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.haproxyCommand("disable frontend www")
	s.waitAnswer(web, "lb2 "+clientIPv4)
	s.haproxyCommand("enable frontend www")
	s.kill(s.bridge)
	if got := s.get(web); got != "lb1 "+clientIPv4 {
		t.Errorf("%q, want HAProxy's answer", got)
	}
}

// TestE2ENoCapabilitiesRemain in any thread.
func TestE2ENoCapabilitiesRemain(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.bridge.Process.Pid))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		s.must(err)
		for _, set := range []string{"CapInh", "CapPrm", "CapEff", "CapAmb"} {
			if !strings.Contains(string(text), set+":\t0000000000000000\n") {
				t.Errorf("%s: %s is not empty:\n%s", file, set, text)
			}
		}
	}
}

// attach loads the program on lb1, for port 80 of the anchor address.
func (s *site) attach() *program {
	var p *program
	s.must(s.lb1.Do(func() error {
		l, err := listenTCP("127.0.0.1:0")
		if err != nil {
			return err
		}
		s.t.Cleanup(func() { l.Close() })
		p, err = attachProgram([]netip.Addr{netip.MustParseAddr(anchor)}, []*net.TCPListener{l})
		return err
	}))
	p.setLocalAddr(0, netip.MustParseAddr(anchor))
	p.setPorts([]uint16{80})
	return p
}

// TestAwaitClient: the program reports one client, and no other port's. It notes others without a report.
func TestAwaitClient(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	p := s.attach()
	defer p.link.Close()
	defer p.clientEvents.Close()
	connect := func(port string) { // nothing listens there
		if c, err := s.dial(s.client, anchor+port); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("connect to %s: %v, %v; want a refusal", port, c, err)
		}
	}
	for range 3 {
		p.signalNextClient()
		connect(":81")
		if n := p.clientEvents.AvailableBytes(); n > 0 {
			t.Errorf("%d bytes for another port", n)
		}
		connect(":80")
		connect(":80")
		p.clientEvents.SetDeadline(time.Now().Add(patience))
		_, err := p.clientEvents.Read()
		s.must(err)
		if n := p.clientEvents.AvailableBytes(); n > 0 {
			t.Errorf("%d bytes for the second client", n)
		}
		for _, port := range []string{":81", ":80"} {
			p.takeClientFlag()
			connect(port)
			if came := p.takeClientFlag(); came != (port == ":80") || p.clientEvents.AvailableBytes() > 0 {
				t.Errorf("after a client at %s: takeClientFlag = %v, and %d bytes", port, came, p.clientEvents.AvailableBytes())
			}
		}
	}
}

// TestGarbageCollection: the program stays attached as long as the bridge has it.
func TestGarbageCollection(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	p := s.attach()
	p.setEnabled(true)
	for range 3 {
		runtime.GC()
		time.Sleep(10 * time.Millisecond) // for finalizers
		c, err := s.dial(s.client, anchor+":80")
		s.must(err)
		c.Close()
	}
	s.must(p.link.Close())
	if c, err := s.dial(s.client, anchor+":80"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after close: %v, %v; want a refusal", c, err)
	}
}

// TestE2EWithoutTarget: clients are refused at once, and served when there is a target again. A relayed connection
// whose target dies is reset.
func TestE2EWithoutTarget(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.serveFiles(s.lb2)
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(web, "lb2 "+clientIPv4)
	cut := s.download()
	s.kill(s.haproxy["lb2"].process)
	if n, err := cut(); err == nil {
		t.Errorf("a download from a dead target: %d bytes without an error", n)
	}
	testutil.Eventually(s.t, "a refusal", func() bool {
		c, err := s.dial(s.client, anchor+":80")
		if err == nil {
			c.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	})
	s.startHAProxy("lb2", expectProxy)
	s.waitAnswer(web, "lb2 "+clientIPv4)
}

// TestE2EHTTP3 gets a refusal while HAProxy hangs, so that clients use TCP.
func TestE2EHTTP3(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.timeout = time.Second
	var hung net.PacketConn
	s.must(s.lb1.Do(func() (err error) { hung, err = net.ListenPacket("udp", anchor+":443"); return err }))
	defer hung.Close()
	s.must(s.haproxy["lb1"].process.Process.Signal(syscall.SIGSTOP))
	s.waitAnswer(web, "lb2 "+clientIPv4)
	var c net.Conn
	s.must(s.client.Do(func() (err error) { c, err = net.Dial("udp", anchor+":443"); return err }))
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	if _, err := c.Write([]byte("initial")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("%v, want a refusal", err)
	}
}

// TestE2EClientAddressLost: without the line for the PROXY protocol, a HAProxy is a target only if that is allowed.
func TestE2EClientAddressLost(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.startHAProxy("lb1", "")
	s.startHAProxy("lb2", "")
	s.startDaemon()
	s.startBridge("")
	s.waitLog("does not expect the PROXY protocol")
	s.kill(s.haproxy["lb1"].process)
	s.waitLog("bridge impossible")
	s.kill(s.bridge)
	s.startBridge("bridge: {client_address: lost}")
	s.waitAnswer(web, "lb2 "+lb1)
	s.waitAnswer(secure, "lb2 "+lb1)
}

// TestE2ELocalPortsRunOut: the log names the problem, and the setting of the unit prevents it.
func TestE2ELocalPortsRunOut(t *testing.T) {
	testutil.Slow(t)
	s := newSite(t)
	s.must(s.lb1.Sysctl("net.ipv4.ip_local_port_range", "40000 40099"))
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(web, "lb2 "+clientIPv4)
	testutil.Eventually(s.t, "all ports to be in use", func() bool {
		c, err := s.dial(s.client, anchor+":80") // a client that closes first leaves the relay's port in TIME_WAIT
		if err == nil {
			c.Close()
		}
		return strings.Contains(s.log.String(), "all local ports are in use: set net.ipv4.tcp_tw_reuse=1")
	})
	s.must(s.lb1.Sysctl("net.ipv4.tcp_tw_reuse", "1"))
	s.waitAnswer(web, "lb2 "+clientIPv4)
	if strings.Contains(s.log.String(), "cannot relay to this port") {
		t.Error("a lack of local ports counts against lb2")
	}
}

// TestSetupErrors say what to do.
func TestSetupErrors(t *testing.T) {
	testutil.Slow(t)
	for want, err := range map[string]error{
		"needs Linux 5.9 or newer": explainKernelError("load the program", fmt.Errorf("load program: %w", syscall.EINVAL)),
		"this node is a witness":   Check(&config.Config{Node: config.Node{Role: config.RoleWitness}}),
		"with provider layer2":     Check(&config.Config{Provider: config.Provider{Layer2: &config.Layer2{}}, Ports: []uint16{80}}),
		"ports: missing; required": Check(&config.Config{}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// TestE2ERefusals: where the bridge cannot work, it ends with status 2 and says why.
func TestE2ERefusals(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.startHAProxy("lb1", "")
	s.startDaemon()
	expect := func(reason string) {
		t.Helper()
		done := time.AfterFunc(patience, func() { s.bridge.Process.Kill() })
		defer done.Stop()
		var exit *exec.ExitError
		if err := s.bridge.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 2 || !strings.Contains(s.log.String(), reason) {
			t.Errorf("%v, want status 2 and %q", err, reason)
		}
	}
	s.startBridge("")
	s.waitLog("clients use these ports")
	s.kill(s.bridge)

	lb1 := s.lb1
	s.lb1 = s.lb2 // the bridge starts on lb2, with the socket of lb1's HAProxy
	s.startBridge("")
	expect("HAProxy runs in another network namespace")
	s.lb1 = lb1

	s.capabilities = nil
	s.startBridge("")
	expect("needs the capabilities CAP_BPF and CAP_NET_ADMIN")
}
