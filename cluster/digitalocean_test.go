package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/digitalocean"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of package cluster_test run real nodes with the real DigitalOcean provider and its HTTP client against a
// fake cloud, in a synctest bubble. Only the sockets are missing: raft uses its in-memory transport, and HTTP uses
// pipes.

const otherDroplet = 199 // a droplet that is no member

var (
	ip4 = netip.MustParseAddr("203.0.113.10")
	ip6 = netip.MustParseAddr("2001:db8::10")
)

// testCluster is a cluster that uses the real DigitalOcean provider against a fake account. Its members are lb1 (droplet 101),
// lb2 (droplet 102) and so on.
type testCluster struct {
	dir     string // for the token file
	cloud   *dotest.Server
	start   time.Time
	members []*member
	// unreachable makes every new connection to the API or the metadata service fail.
	unreachable atomic.Bool

	warnings warnings

	mu        sync.Mutex
	confirmed []confirmation
}

// confirmation is the result of a check by a Claimer that found ip at a droplet.
type confirmation struct {
	ip      netip.Addr
	droplet string
	at      time.Time
}

// member is one node of a testCluster.
type member struct {
	*testCluster
	name      string
	self      fsm.Member
	data      *datadir.Dir
	node      *cluster.Node
	transport *raft.InmemTransport
	provider  *digitalocean.Provider
	inner     *assigner.Claimer
	ips       []netip.Addr
	hint      []netip.Addr // guarded by testCluster.mu
	hintAt    time.Time
	offline   atomic.Bool // only this member has no network
	ended     atomic.Bool
	stop      context.CancelFunc
	done      chan error
}

const secret = "dop_v1_shared"

// newTestCluster returns a cluster of count members that claims ips. lb1 has the highest priority. prepare can change
// the cloud before the first claim.
func newTestCluster(dir string, count int, ips []netip.Addr, prepare func(*dotest.Server)) (*testCluster, error) {
	s := &testCluster{dir: dir, start: time.Now(), cloud: dotest.New(dotest.Options{})}
	s.restore()
	s.cloud.AddToken("foreigner", "dop_v1_foreigner")
	s.cloud.AddDroplet(dotest.Droplet{ID: otherDroplet, Name: "other", Region: "nyc3"})
	for i := range count {
		s.cloud.AddDroplet(dotest.Droplet{ID: 101 + i, Name: fmt.Sprintf("lb%d", i+1), Region: "nyc3"})
	}
	for _, ip := range ips {
		if err := s.cloud.AddReservedIP(ip, "nyc3", 0); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "do-token"), []byte(secret), 0o600); err != nil {
		return nil, err
	}
	prepare(s.cloud)
	for i := range count {
		if err := s.boot(i, ips); err != nil {
			return nil, err
		}
	}
	first := s.members[0]
	if err := first.node.Members.Init(context.Background()); err != nil {
		return nil, err
	}
	for _, m := range s.members[1:] {
		if err := m.node.Members.Join(context.Background(), first.self.Address, false, func(string) {}); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// restore makes the members' token valid.
func (s *testCluster) restore() { s.cloud.AddToken("buoy", secret, dotest.AssignScopes()...) }

// newMember returns the member with the index i, connected to the others. It does not run yet.
func (s *testCluster) newMember(i int, ips []netip.Addr) *member {
	m := &member{testCluster: s, name: fmt.Sprintf("lb%d", i+1), ips: ips, done: make(chan error, 1)}
	m.data = datadir.Memory("web", m.name)
	m.self = fsm.Member{
		ID: m.data.ServerID(), Name: m.name, Address: fmt.Sprintf("10.0.0.%d:7400", i+1), Instance: fmt.Sprint(101 + i),
		Role: fsm.RoleBalancer, Priority: 200 - 50*i, Preempt: true, Version: "test",
	}
	_, m.transport = raft.NewInmemTransportWithTimeout(raft.ServerAddress(m.self.Address), time.Second)
	for _, other := range s.members {
		m.transport.Connect(raft.ServerAddress(other.self.Address), other.transport)
		other.transport.Connect(raft.ServerAddress(m.self.Address), m.transport)
	}
	return m
}

func (s *testCluster) boot(i int, ips []netip.Addr) error {
	m := s.newMember(i, ips)
	dial := s.cloud.Dialer(101 + i)
	var err error
	m.provider, err = digitalocean.New(cloudhttp.Options{
		TokenFile: filepath.Join(s.dir, "do-token"), APIURL: "http://127.0.0.1/", Node: m.name, Version: "test",
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if s.unreachable.Load() || m.offline.Load() {
				return nil, &net.DNSError{Err: "no such host", Name: addr, IsNotFound: true}
			}
			return dial(ctx, network, addr)
		},
	})
	if err != nil {
		return err
	}
	m.inner = assigner.New(m.provider, s.logger(m.name))
	return m.run(testClaimer{m})
}

// run starts the member's node, with a healthy HAProxy. claimer is nil for a witness.
func (m *member) run(claimer cluster.Claimer) (err error) {
	s := m.testCluster
	m.node, err = cluster.Open(cluster.Config{
		Cluster: "web", Member: m.self, Dir: m.data, Timing: wan, Logger: s.logger(m.name),
		Transport: func(raft.ServerAddressProvider) peernet.RaftTransport { return m.transport },
		Peers:     peers{s}, Linked: func(string) bool { return true }, Claimer: claimer,
		FloatingIPs: m.ips, VerifyInterval: 30 * time.Second,
		Boottime: func() time.Duration { return time.Since(s.start) },
	})
	if err != nil {
		return err
	}
	s.members = append(s.members, m)
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	go func() { m.done <- m.node.Run(ctx) }()
	m.node.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, OK: true}}, false, 0)
	return nil
}

// wan is the slower timing: these tests are not about elections.
var wan = cluster.Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond}

func (s *testCluster) logger(name string) hclog.Logger {
	if os.Getenv("BUOY_TEST_LOG") == "" {
		return s.warnings.logger(name)
	}
	return hclog.New(&hclog.LoggerOptions{Name: name, Level: hclog.Info, IndependentLevels: true})
}

// close stops everything, and waits for goroutines that raft has left behind.
func (s *testCluster) close() error {
	for _, m := range s.members {
		m.stop()
	}
	var errs []error
	for _, m := range s.members {
		errs = append(errs, <-m.done)
		m.provider.Close()
	}
	s.cloud.Close()
	time.Sleep(2 * time.Minute)
	return errors.Join(errs...)
}

// stopDaemon stops the daemon. Its requests to the cloud continue.
func (m *member) stopDaemon() {
	m.stop()
	m.done <- <-m.done // for close
	m.ended.Store(true)
	for _, other := range m.members {
		other.transport.Disconnect(raft.ServerAddress(m.self.Address))
	}
}

// holds reports whether m has ip according to the cloud and to the leader's status.
func (m *member) holds(ip netip.Addr) bool {
	if fmt.Sprint(m.cloud.Holder(ip)) != m.self.Instance {
		return false
	}
	for _, leader := range m.members {
		s := leader.node.Status()
		for _, a := range s.Addresses {
			if s.Leads() && a.IP == ip && a.State == view.AddressClaimed {
				return true
			}
		}
	}
	return false
}

// holdsAll reports whether the cloud routes all floating IPs to this member, and the leader's status reports them as claimed.
func (m *member) holdsAll() bool {
	for _, ip := range m.ips {
		if !m.holds(ip) {
			return false
		}
	}
	return true
}

// becomesTrueWithin checks condition every 200 ms, and reports whether it returned true before limit had passed.
func becomesTrueWithin(limit time.Duration, condition func() bool) bool {
	for deadline := time.Now().Add(limit); !condition(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// testClaimer is the Claimer of a node. It records confirmations.
type testClaimer struct{ *member }

func (m testClaimer) Ensure(ctx context.Context, r assigner.Request) (assigner.Outcome, error) {
	out, err := m.inner.Ensure(ctx, r)
	if !out.Confirmed.IsZero() || err == nil {
		m.mu.Lock()
		m.confirmed = append(m.confirmed, confirmation{r.IP, out.Instance, out.Confirmed})
		m.mu.Unlock()
	}
	return out, err
}

func (m testClaimer) Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error) {
	return m.inner.Holder(ctx, ip)
}

func (m testClaimer) SelfTest(ctx context.Context, ips ...netip.Addr) error {
	return m.inner.SelfTest(ctx, ips...)
}

// Hint asks the metadata service only every 5 s, to save time in long tests.
func (m testClaimer) Hint(ctx context.Context) ([]netip.Addr, error) {
	m.mu.Lock()
	hint, fresh := m.hint, !m.hintAt.IsZero() && time.Since(m.hintAt) < 5*time.Second
	m.mu.Unlock()
	if fresh {
		return hint, nil
	}
	hint, err := m.inner.Hint(ctx)
	if err == nil {
		m.mu.Lock()
		m.hint, m.hintAt = hint, time.Now()
		m.mu.Unlock()
	}
	return hint, err
}

func (testClaimer) Release(context.Context, uint64, ...netip.Addr) error { return nil }

// peers is the API between the members, without HTTP.
type peers struct{ *testCluster }

func (peers) Holder(context.Context, string, string, netip.Addr) (string, error) {
	return "", errors.New("only a pair asks for the holder")
}

func (s peers) at(address string) (*member, error) {
	for _, m := range s.members {
		if m.self.Address == address && !m.ended.Load() {
			return m, nil
		}
	}
	return nil, fmt.Errorf("connect: %w", syscall.ECONNREFUSED)
}

func (s peers) Probe(_ context.Context, _, address string) (fsm.Contact, error) {
	other, err := s.at(address)
	if err != nil {
		return fsm.Contact{}, err
	}
	return other.node.Contact(), nil
}

func (s peers) Forward(ctx context.Context, _, address string, r fsm.Report) error {
	other, err := s.at(address)
	if err != nil {
		return err
	}
	return other.node.Receive(ctx, r)
}

func (s peers) Confirm(ctx context.Context, _, address string, q fsm.LostQuery) (fsm.LostAnswer, error) {
	other, err := s.at(address)
	if err != nil {
		return fsm.LostAnswer{}, err
	}
	return other.node.Confirm(ctx, q), nil
}

func (s peers) Join(ctx context.Context, _, address string, c fsm.Contact) error {
	other, err := s.at(address)
	if err != nil {
		return err
	}
	return other.node.Members.Admit(ctx, c)
}

func (s peers) Do(ctx context.Context, _, address string, r fsm.Request) (string, error) {
	other, err := s.at(address)
	if err != nil {
		return "", err
	}
	return other.node.Do(ctx, r)
}

func (peers) IsMember(context.Context, string, string) (fsm.Membership, error) {
	return fsm.Membership{Member: true}, nil
}

// warnings collects what the members log as a warning or an error. It is safe for concurrent use.
type warnings struct {
	mu    sync.Mutex
	lines []string
}

func (w *warnings) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, string(b))
	return len(b), nil
}

func (w *warnings) clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = nil
}

// about returns the warnings that concern the address or the right to write to the cloud.
func (w *warnings) about() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var found []string
	for _, line := range w.lines {
		if strings.Contains(line, "address") || strings.Contains(line, "self-test") || strings.Contains(line, "cloud") {
			found = append(found, line)
		}
	}
	return strings.Join(found, "")
}

func (w *warnings) logger(name string) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: name, Level: hclog.Warn, Output: w})
}
