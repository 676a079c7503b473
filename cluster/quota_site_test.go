package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/digitalocean"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/assigner/hetzner"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
	"github.com/buoy-lb/buoy/fsm"
)

// moveTime is how long the fake clouds of a quotaSite need for a move.
const moveTime = time.Second

// quotaCloud is a fake cloud with its real provider. Its machines have the IDs 101 to 103, and otherDroplet.
type quotaCloud struct {
	hourlyLimit  int
	api          http.Handler
	newProvider  func(cloudhttp.Options) (assigner.Provider, error)
	holder       func(netip.Addr) int
	moveByHand   func(netip.Addr, int) error
	setMoveTime  func(time.Duration)
	refuseWrites func() (end func())
	occupy       func(machine int, duration time.Duration) error // runs another action on the machine
	// lock has another client start to move the address to a stranger.
	lock func(netip.Addr)
}

func newDigitalOcean(t *testing.T, ips []netip.Addr) quotaCloud {
	t.Helper()
	account := dotest.New(dotest.Options{Latency: dotest.Fixed(moveTime)})
	t.Cleanup(account.Close)
	account.AddToken("buoy", secret, dotest.AssignScopes()...)
	for _, id := range []int{101, 102, 103, otherDroplet} {
		account.AddDroplet(dotest.Droplet{ID: id, Name: fmt.Sprint(id), Region: "nyc3"})
	}
	for _, ip := range ips {
		mustSucceed(t, account.AddReservedIP(ip, "nyc3", 101))
	}
	return quotaCloud{
		hourlyLimit: 5000, api: account.API(), holder: account.Holder, moveByHand: account.Steal,
		newProvider: func(options cloudhttp.Options) (assigner.Provider, error) { return digitalocean.New(options) },
		setMoveTime: func(duration time.Duration) { account.SetLatency(dotest.Fixed(duration)) },
		refuseWrites: func() func() {
			return account.Inject(dotest.Fault{Method: http.MethodPost, Effect: dotest.Refuse, Status: 422})
		},
		occupy: func(machine int, duration time.Duration) error {
			return account.PendDroplet(machine, time.Now().Add(duration))
		},
		lock: func(ip netip.Addr) {
			path, stranger := "/v2/reserved_ips/", otherDroplet
			if ip.Is6() {
				path, stranger = "/v2/reserved_ipv6/", otherDroplet+1
			}
			account.AddDroplet(dotest.Droplet{ID: stranger, Name: "other", Region: "nyc3"})
			body := strings.NewReader(fmt.Sprintf(`{"type": "assign", "droplet_id": %d}`, stranger))
			request := httptest.NewRequest(http.MethodPost, path+ip.String()+"/actions", body)
			request.Header.Set("Authorization", "Bearer "+secret)
			request.Header.Set("Content-Type", "application/json")
			answer := httptest.NewRecorder()
			account.API().ServeHTTP(answer, request)
			if answer.Code != http.StatusCreated {
				t.Fatalf("the other client's move is answered with %s", answer.Body)
			}
		},
	}
}

func newHetzner(t *testing.T, ips []netip.Addr) quotaCloud {
	t.Helper()
	project := hetznertest.New()
	project.SetLatency(moveTime)
	project.AddToken("buoy", secret)
	for _, id := range []int64{101, 102, 103, otherDroplet} {
		project.AddServer(id)
	}
	for _, ip := range ips {
		project.AddFloatingIP(netip.PrefixFrom(ip, min(ip.BitLen(), 64)), 101)
	}
	return quotaCloud{
		hourlyLimit: 3600, api: project.API(), setMoveTime: project.SetLatency,
		newProvider: func(options cloudhttp.Options) (assigner.Provider, error) { return hetzner.New(options) },
		holder:      func(ip netip.Addr) int { return int(project.Holder(ip)) },
		moveByHand:  func(ip netip.Addr, machine int) error { return project.Steal(ip, int64(machine)) },
		refuseWrites: func() func() {
			project.Inject(hetznertest.Fault{
				Method: http.MethodPost, Effect: hetznertest.Refuse, Status: http.StatusLocked, Code: "locked",
			})
			return project.ClearFaults
		},
		occupy: func(machine int, duration time.Duration) error {
			other := netip.AddrFrom4([4]byte{198, 51, 100, byte(machine)})
			project.AddFloatingIP(netip.PrefixFrom(other, 32), 0)
			project.SetLatency(duration)
			defer project.SetLatency(moveTime)
			return project.Assign(other, int64(machine))
		},
		lock: func(ip netip.Addr) {
			stranger := int64(otherDroplet + 1 + slices.Index(ips, ip))
			project.AddServer(stranger)
			mustSucceed(t, project.Assign(ip, stranger))
		},
	}
}

// The shapes of a quotaSite.
const (
	shapePair    = "a pair"
	shapeWitness = "two and a witness"
	shapeThree   = "three balancers"
)

// quotaSite is a cluster whose requests to the cloud are recorded.
type quotaSite struct {
	*testCluster
	quotaCloud
	ips []netip.Addr

	requestsMu sync.Mutex
	requests   []apiRequest
	lost       *member // set by loseLeader; its last status may say that it leads
}

type apiRequest struct {
	at     time.Time
	method string
}

// newQuotaSite returns a site at rest, in which lb1 has the addresses. It must be called in a synctest bubble.
func newQuotaSite(t *testing.T, cloud quotaCloud, shape string, ips []netip.Addr) *quotaSite {
	t.Helper()
	s := &quotaSite{testCluster: &testCluster{start: time.Now()}, quotaCloud: cloud, ips: ips}
	tokenFile := filepath.Join(t.TempDir(), "token")
	mustSucceed(t, os.WriteFile(tokenFile, []byte(secret), 0o600))
	listener := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: s, ReadHeaderTimeout: time.Hour}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		for _, m := range s.members {
			m.stop()
		}
		for _, m := range s.members {
			<-m.done
		}
		_ = server.Close()
		time.Sleep(2 * time.Minute) // raft leaves goroutines behind.
	})

	for i := range 3 {
		if i == 2 && shape == shapePair {
			break
		}
		m := s.newMember(i, ips)
		m.self.Pair = shape == shapePair
		if i == 2 && shape == shapeWitness {
			m.self.Role, m.self.Instance = fsm.RoleWitness, ""
			mustSucceed(t, m.run(nil))
			break
		}
		provider, err := cloud.newProvider(cloudhttp.Options{
			TokenFile: tokenFile, APIURL: "http://127.0.0.1/", MetadataURL: "http://127.0.0.1/metadata/",
			Instance: m.self.Instance, Node: m.name, Dial: listener.dial,
		})
		mustSucceed(t, err)
		m.inner = assigner.New(provider, s.logger(m.name))
		mustSucceed(t, m.run(claimerWithoutHints{m.inner}))
	}
	first := s.members[0]
	mustSucceed(t, first.node.Members.Init(t.Context()))
	for _, m := range s.members[1:] {
		mustSucceed(t, m.node.Members.Join(t.Context(), first.self.Address, false, func(string) {}))
	}
	time.Sleep(time.Minute)
	return s
}

// ServeHTTP records a request, and passes it to the cloud.
func (s *quotaSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requestsMu.Lock()
	s.requests = append(s.requests, apiRequest{time.Now(), r.Method})
	s.requestsMu.Unlock()
	s.api.ServeHTTP(w, r)
}

// listRequests returns the requests that have arrived at since or later.
func (s *quotaSite) listRequests(since time.Time) []apiRequest {
	s.requestsMu.Lock()
	defer s.requestsMu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.requests), func(r apiRequest) bool { return r.at.Before(since) })
}

// setHAProxy starts or stops HAProxy on the member with this index.
func (s *quotaSite) setHAProxy(index int, isRunning bool) {
	check := fsm.Check{Name: "haproxy", Known: true, OK: isRunning, Fault: !isRunning}
	s.members[index].node.SetHealth([]fsm.Check{check}, false, 0)
}

// timeUntil returns how long it takes until condition is true, or two minutes if it takes longer.
func timeUntil(condition func() bool) time.Duration {
	began := time.Now()
	becomesTrueWithin(2*time.Minute, condition)
	return time.Since(began)
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// claimerWithoutHints needs no metadata service.
type claimerWithoutHints struct{ *assigner.Claimer }

func (claimerWithoutHints) Hint(context.Context) ([]netip.Addr, error) {
	return nil, errors.ErrUnsupported
}

// pipeListener accepts the connections of its own dial, which are pipes, so that they work on fake time.
type pipeListener struct {
	conns     chan net.Conn
	closed    chan struct{}
	closeOnce sync.Once
}

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case l.conns <- theirs:
		return ours, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return nil
}

func (*pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }
