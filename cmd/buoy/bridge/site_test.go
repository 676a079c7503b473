package bridge

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/haproxyfile"
	"github.com/buoy-lb/buoy/test/lab/wire"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The addresses of a site. The cloud delivers packets for the floating IPv4 address to the anchor.
const (
	clientIPv4, clientIPv6     = "10.17.0.99", "2001:db8::99"
	floatingIPv4, floatingIPv6 = "203.0.113.10", "2001:db8::10"
	anchor                     = "10.17.0.5"
	lb1, lb2                   = "10.114.0.2", "10.114.0.3"
	metadata                   = "127.0.0.1:8169"

	nobody = 65534
)

// site is a client and two balancers, of which lb1 gets the client's packets and has the bridge.
type site struct {
	t                *testing.T
	dir              string
	client, lb1, lb2 *wire.Host
	log              testutil.Buffer // of the bridge
	reports          testutil.Buffer // what the bridge has told the daemon
	localAddr        string          // where the metadata service says that clients arrive
	bridge           *exec.Cmd
	haproxy          map[string]*balancer
	daemon           *http.Server
	capabilities     []uintptr     // with which the bridge starts
	timeout          time.Duration // of the client; short where HAProxy hangs
	ports            string        // in buoy.yaml
	program          string        // of the bridge; "": this build
	frontends        string        // further sections of haproxy.cfg
	group            string        // the folder of a control group for HAProxy; "": this process's

	release chan struct{} // closed when downloads may end
	once    sync.Once

	mu     sync.Mutex
	status view.Status
}

// balancer is a HAProxy.
type balancer struct {
	process *exec.Cmd
	log     testutil.Buffer
}

// expectProxy is the line of docs/bridge.md, for a HAProxy on lb2.
const expectProxy = "tcp-request connection expect-proxy layer4 if { src " + lb1 + " } { dst " + lb2 + " }"

// newSite starts the network, both HAProxies, a daemon that knows of both, and the bridge.
func newSite(t *testing.T) *site {
	s := newNetwork(t)
	s.startHAProxy("lb1", "")
	s.startHAProxy("lb2", expectProxy)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("bridge ready")
	return s
}

// newNetwork makes the hosts without any process.
func newNetwork(t *testing.T) *site {
	t.Helper()
	testutil.Require(t, testutil.MakeNetworks, testutil.LoadBPF, testutil.SwitchUsers)
	const netAdmin, bpf = 12, 39
	s := &site{t: t, dir: t.TempDir(), haproxy: map[string]*balancer{}, capabilities: []uintptr{netAdmin, bpf}, release: make(chan struct{}), timeout: patience, ports: "80, 443"}
	s.localAddr = anchor
	s.must(os.Chmod(filepath.Dir(s.dir), 0o755)) // the bridge runs as nobody
	for name, host := range map[string]**wire.Host{"client": &s.client, "lb1": &s.lb1, "lb2": &s.lb2} {
		h, err := wire.NewHost(fmt.Sprintf("bridge%d-%s", os.Getpid(), name))
		s.must(err)
		t.Cleanup(func() { _ = h.Close() })
		s.must(h.Sysctl("net.ipv6.conf.default.accept_dad", "0"))
		*host = h
	}
	s.must(wire.Veth(s.client, "eth0", s.lb1, "eth0"))
	s.must(wire.Veth(s.lb1, "eth1", s.lb2, "eth1"))
	for _, a := range []struct {
		host         *wire.Host
		link, prefix string
	}{
		{s.client, "eth0", clientIPv4 + "/16"},
		{s.client, "eth0", clientIPv6 + "/64"},
		{s.lb1, "eth0", anchor + "/16"},
		{s.lb1, "eth0", floatingIPv6 + "/64"},
		{s.lb1, "eth1", lb1 + "/24"},
		{s.lb2, "eth1", lb2 + "/24"},
	} {
		s.must(a.host.AddAddress(a.link, netip.MustParsePrefix(a.prefix)))
	}
	for _, h := range []*wire.Host{s.lb1, s.lb2} {
		s.serve(h, metadata, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"interfaces": {"public": [{"anchor_ipv4": {"ip_address": %q}}]}}`, s.localAddr)
		})
	}
	s.must(writeCertificate(filepath.Join(s.dir, "cert.pem")))
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// haproxyFile returns the haproxy.cfg of lb1 or lb2, with an additional line in its frontend.
func (s *site) haproxyFile(name, line string) haproxyfile.File {
	answer := fmt.Sprintf(`http-request return status 200 content-type text/plain lf-string "%s %%[src]" if !{ path_beg /files }`, name)
	return haproxyfile.File{
		Socket: filepath.Join(s.dir, name+".sock"), SocketRights: "level admin expose-fd listeners",
		MaxConnections: 4000, IdleTimeout: time.Minute,
		Binds:      []string{":80", ":443 ssl crt " + filepath.Join(s.dir, "cert.pem"), ":::80 v6only"},
		HasMonitor: true,
		Rules:      []string{"log stdout format raw local0", "option httplog", line, answer},
		Backend:    []string{"timeout server 60s", "server files 127.0.0.1:8080"},
	}
}

// startHAProxy starts HAProxy on lb1 or lb2, with an additional line in its frontend.
func (s *site) startHAProxy(name, line string, args ...string) {
	s.t.Helper()
	if args == nil {
		args = []string{"-db"} // one process
	}
	file := filepath.Join(s.dir, name+".cfg")
	s.must(os.WriteFile(file, []byte(s.haproxyFile(name, line).String()+"\n"+s.frontends), 0o644))
	b := &balancer{process: exec.Command(testutil.HAProxyPath(s.t), append(args, "-f", file)...)}
	if s.group != "" {
		b.process = exec.Command("sh", append([]string{"-c", `echo $$ >"$0/cgroup.procs"; exec haproxy "$@"`, s.group}, b.process.Args[1:]...)...)
	}
	b.process.Stdout, b.process.Stderr = &b.log, &b.log
	s.start(s.host(name), b.process)
	s.haproxy[name] = b
	testutil.AwaitHAProxy(s.t, filepath.Join(s.dir, name+".sock"))
}

func (s *site) host(name string) *wire.Host {
	return map[string]*wire.Host{"client": s.client, "lb1": s.lb1, "lb2": s.lb2}[name]
}

// start starts a process on h, and kills it at the end of the test.
func (s *site) start(h *wire.Host, cmd *exec.Cmd) {
	s.t.Helper()
	s.must(h.Do(cmd.Start))
	s.t.Cleanup(func() { s.kill(cmd) })
}

func (s *site) kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}

// startDaemon serves the status of the local daemon at its socket.
func (s *site) startDaemon() {
	s.t.Helper()
	s.mu.Lock()
	s.status = view.Status{Self: "lb1", Addresses: []view.Address{{IP: netip.MustParseAddr(floatingIPv4), Holder: "lb1"}}, Members: []view.Member{
		{ID: "lb1", Address: lb1 + ":7400", State: view.StateMaster, Eligible: true},
		{ID: "lb2", Address: lb2 + ":7400", State: view.StateBackup, Eligible: true},
	}}
	s.mu.Unlock()
	path := filepath.Join(s.dir, "buoy.sock")
	l, err := net.Listen("unix", path)
	s.must(err)
	s.must(os.Chmod(path, 0o666))
	s.daemon = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bridge" {
			_, _ = io.Copy(&s.reports, r.Body)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = json.NewEncoder(w).Encode(s.status)
	})}
	go s.daemon.Serve(l)
	s.t.Cleanup(func() { s.daemon.Close() })
}

// serve runs an HTTP server at a loopback address of h.
func (s *site) serve(h *wire.Host, address string, handler http.HandlerFunc) {
	s.t.Helper()
	var l net.Listener
	s.must(h.Do(func() (err error) { l, err = net.Listen("tcp", address); return err }))
	server := &http.Server{Handler: handler}
	go server.Serve(l)
	s.t.Cleanup(func() { server.Close() })
}

const buoyConfig = `cluster: test
node: {id: lb1, listen: %[2]s}
floating_ips: [%[3]s, "%[4]s"]
provider: {digitalocean: {metadata_url: "http://%[5]s/", api_url: "http://127.0.0.1:1/"}}
socket: %[1]s/buoy.sock
ports: [%[7]s]
checks: [{haproxy: {socket: %[1]s/lb1.sock, monitor: "http://127.0.0.1/buoy-health"}}]
%[6]s
`

// startBridge starts `buoy bridge` on lb1 as the unit does, with more lines in its configuration.
func (s *site) startBridge(more string) {
	s.t.Helper()
	file, program := filepath.Join(s.dir, "buoy.yaml"), filepath.Join(s.dir, "buoy")
	s.must(os.WriteFile(file, fmt.Appendf(nil, buoyConfig, s.dir, lb1, floatingIPv4, floatingIPv6, metadata, more, s.ports), 0o644))
	s.must(exec.Command("cp", cmp.Or(s.program, testutil.ReleaseBuoy(s.t)), program).Run()) // nobody may not see this folder
	s.bridge = exec.Command(program, "--config", file, "bridge")
	s.bridge.Stderr = &s.log
	s.bridge.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}, AmbientCaps: s.capabilities}
	s.start(s.lb1, s.bridge)
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Logf("the bridge's log:\n%s", s.log.String())
		}
	})
}

// haproxyCommand sends a command to the stats socket of lb1's HAProxy.
func (s *site) haproxyCommand(command string) {
	s.t.Helper()
	c, err := net.Dial("unix", filepath.Join(s.dir, "lb1.sock"))
	s.must(err)
	defer c.Close()
	_, err = io.WriteString(c, command+"\n")
	s.must(err)
	if answer, err := io.ReadAll(c); err != nil || strings.TrimSpace(string(answer)) != "" {
		s.t.Fatalf("%s: %q, %v", command, answer, err)
	}
}

const fileSize = 1 << 20

// serveFiles serves a file behind HAProxy on h, the second half of which has to be asked for by release.
func (s *site) serveFiles(h *wire.Host) {
	s.serve(h, "127.0.0.1:8080", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(fileSize))
		_, _ = w.Write(make([]byte, fileSize/2))
		_ = http.NewResponseController(w).Flush()
		<-s.release
		_, _ = w.Write(make([]byte, fileSize/2))
	})
}

// download begins a download, which ends when its result is asked for.
func (s *site) download() (finish func() (int, error)) {
	s.t.Helper()
	conn, err := s.dial(s.client, anchor+":80")
	s.must(err)
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, err = io.WriteString(conn, "GET /files HTTP/1.0\r\n\r\n")
	s.must(err)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	s.must(err)
	_, err = io.ReadFull(resp.Body, make([]byte, fileSize/2))
	s.must(err)
	return func() (int, error) {
		defer conn.Close()
		s.once.Do(func() { close(s.release) })
		n, err := io.Copy(io.Discard, resp.Body)
		return fileSize/2 + int(n), err
	}
}

// waitLog waits until the bridge has logged text once more than seen before.
func (s *site) waitLog(text string) {
	s.t.Helper()
	testutil.Eventually(s.t, "the bridge to log "+text, func() bool { return strings.Contains(s.log.String(), text) })
}

// dial connects from the client, or from another host.
func (s *site) dial(h *wire.Host, address string) (conn net.Conn, err error) {
	err = h.Do(func() (err error) {
		d := net.Dialer{Timeout: s.timeout}
		conn, err = d.DialContext(context.Background(), "tcp", address)
		return err
	})
	return conn, err
}

// get returns the answer to a request of the client on a new connection, or the error as text.
func (s *site) get(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	address, path, _ := strings.Cut(rest, "/")
	conn, err := s.dial(s.client, address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(s.timeout))
	if scheme == "https" {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	fmt.Fprintf(conn, "GET /%s HTTP/1.0\r\n\r\n", path)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// waitAnswer waits until the client gets this answer.
func (s *site) waitAnswer(url, want string) {
	s.t.Helper()
	testutil.Eventually(s.t, fmt.Sprintf("the answer %q from %s", want, url), func(context.Context) error {
		if got := s.get(url); got != want {
			return fmt.Errorf("the answer %q", got)
		}
		return nil
	})
}
