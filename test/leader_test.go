package test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/membership"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// member is a node with its real port, and without HAProxy or a cloud.
type member struct {
	relay *relay
	port  *peernet.Port
	node  *cluster.Node
	http  *http.Server
	peers *api.Peers
	stop  context.CancelFunc
	done  chan error
	// gone has the IDs of the members whose last stream to this member has ended.
	gone sync.Map
}

// withoutAlerts answers for a member that has sent no alert.
type withoutAlerts struct{}

func (withoutAlerts) AnswerAboutAlerts(context.Context, notify.Request) (notify.Answer, error) {
	return notify.Answer{}, nil
}

// blind answers the questions that nobody asks here.
type blind struct{ *cluster.Node }

func (blind) Status(context.Context) view.Diagnosis               { return view.Diagnosis{} }
func (blind) View() view.Diagnosis                                { return view.Diagnosis{} }
func (blind) OwnFaults() []view.Fault                             { return nil }
func (blind) Timeline(context.Context, view.Status) view.Timeline { return view.Timeline{} }
func (blind) History() []view.Transition                          { return nil }

func newMember(t *testing.T, secrets peernet.Secrets, name string, priority int, log *eventLog) *member {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listen := testutil.FreePort(t).String() // the port says only where it advertises to be
	m := &member{relay: newRelay(t, listen), done: make(chan error, 1)}
	dir := datadir.Memory("web", name)
	identity, err := peernet.NewIdentity(secrets, "web", dir.ServerID())
	must(err)
	m.port, err = peernet.Listen(t.Context(), peernet.Config{Listen: listen, Advertise: m.relay.address, Identity: identity})
	must(err)
	m.peers = api.NewPeers(m.port.DialAPI)
	m.node, err = cluster.Open(cluster.Config{
		Cluster: "web", Dir: dir, Timing: wan, Transport: peernet.Transport(m.port.Raft(), hclog.NewNullLogger()),
		Linked: m.port.HasStreamFrom, Peers: m.peers, VerifyInterval: time.Minute, Logger: log.of(name),
		Member: fsm.Member{ID: dir.ServerID(), Name: name, Address: m.relay.address, Role: fsm.RoleBalancer, Priority: priority, Preempt: true},
	})
	must(err)
	m.port.AllowRaft(m.node.Members.AllowsRequests)
	m.port.OnLastStreamClosed(func(id string) {
		m.gone.Store(id, true)
		m.node.PeerGone(id)
	})
	caller := func(ctx context.Context) (string, bool) {
		id, ok := peernet.PeerIDFromContext(ctx)
		return id, ok && m.node.Members.AllowsRequests(id)
	}
	m.http = api.NewServer(api.PeerHandler(struct {
		*cluster.Node
		*membership.Manager
		withoutAlerts
	}{m.node, m.node.Members, withoutAlerts{}}, blind{m.node}, caller), nil)
	m.http.ConnContext = peernet.ConnContext
	go func() { _ = m.http.Serve(m.port.API()) }()
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	go func() { m.done <- m.node.Run(ctx) }()
	m.node.SetHealth(nil, false, 0)
	t.Cleanup(m.close)
	return m
}

// wan, because a busy machine may keep all members from running for as long as lan bears: that is
// silence, and not what is tested here. What connections tell does not depend on timing.
var wan = cluster.Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond}

// close stops m in order; it may be called after cut.
func (m *member) close() {
	m.stop()
	<-m.done
	m.done <- nil
	m.http.Close()
	m.peers.Close()
	_ = m.port.Close()
}

// cut ends every connection of m at once, as the kernel does when the process is killed.
func (m *member) cut() {
	m.relay.reject()
	_ = m.port.Close()
}

// setRaftTimers sets for how long raft waits for a leader before it starts an election by itself.
func setRaftTimers(t *testing.T, members []*member, timeout time.Duration) {
	t.Helper()
	for _, m := range members {
		c := m.node.Members.Raft.ReloadableConfig()
		c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
		if err := m.node.Members.Raft.ReloadConfig(c); err != nil {
			t.Fatal(err)
		}
	}
}

var termOf = regexp.MustCompile(` term=\d+`)

// eventLog is the log of all members, line by line in the order of events.
type eventLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *eventLog) of(name string) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: name, Output: l, Level: hclog.Debug, IndependentLevels: true})
}

func (l *eventLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(p))
	return len(p), nil
}

// unseated is the line with which a member stood against a leader that had not stepped down itself; "" if none did. One
// that has not heard of the newest leader stands in that one's term, in which the others have already voted.
func (l *eventLog) unseated() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	leading := ""
	for _, line := range l.lines {
		term := termOf.FindString(line)
		switch {
		case strings.Contains(line, ": leading:"):
			leading = term
		case strings.Contains(line, ": no longer leading:") && term == leading:
			leading = ""
		case strings.Contains(line, "standing for election") && term == leading:
			return line
		}
	}
	return ""
}

func (l *eventLog) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "")
}

func (l *eventLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, line := range l.lines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// trio is a formed cluster of three whose first member leads.
func trio(t *testing.T) ([]*member, *eventLog) {
	t.Helper()
	key, err := peernet.GenerateSecret()
	if err != nil {
		t.Fatal(err)
	}
	secrets, err := peernet.ParseSecrets([]byte(key))
	if err != nil {
		t.Fatal(err)
	}
	var all []*member
	log := &eventLog{}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i, priority := range []int{150, 100, 50} {
		m := newMember(t, secrets, fmt.Sprintf("lb%d", i+1), priority, log)
		all = append(all, m)
		if i == 0 {
			err = m.node.Members.Init(ctx)
		} else {
			err = m.node.Members.Join(ctx, all[0].relay.address, false, func(string) {})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return all, log
}

// settled waits until lb1 leads, and both others follow it with steady links.
func settled(t *testing.T, all []*member) {
	t.Helper()
	testutil.Eventually(t, "lb1 to lead and be followed", func() bool { return allFollowFirst(all) })
	time.Sleep(time.Second) // a few dozen heartbeats
}

func allFollowFirst(all []*member) bool {
	for _, m := range all {
		if m.node.Status().LeaderID != all[0].node.Status().Node.ID {
			return false
		}
	}
	return leads(all[0])
}

func leads(m *member) bool { return m.node.Status().Raft.State == "Leader" }

// TestE2EALiveLeaderIsNotUnseated does to the connections of a healthy leader what networks
// do. It may lose its own lease by that, raft's business; but nobody may stand against it
// before. The way to a quick election is open all the while: at the end, it really dies.
func TestE2EALiveLeaderIsNotUnseated(t *testing.T) {
	testutil.Slow(t)
	all, log := trio(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log.text())
		}
	})
	leader, second := all[0].relay, all[1].relay
	for _, c := range []struct {
		name string
		harm func()
	}{
		{"a lone reset at each member in turn", func() {
			for _, m := range all {
				m.relay.reset(1)
			}
		}},
		{"a NAT forgets one follower's connections", func() { second.reset(second.open()) }},
		{"a NAT forgets everything", func() {
			for _, m := range all {
				m.relay.reset(m.relay.open())
			}
		}},
		{"a firewall rejects all that is dialled to the leader, and one of its streams is lost", func() {
			leader.reject()
			leader.reset(leader.open()) // whatever was kept from before
			for _, m := range all[1:] {
				m.relay.reset(1)
			}
		}},
		{"a firewall cuts one follower off", func() {
			second.reject()
			second.reset(second.open())
		}},
	} {
		for range 2 {
			settled(t, all)
			c.harm()
			time.Sleep(time.Second) // a wrong election takes milliseconds
			if line := log.unseated(); line != "" {
				t.Fatalf("%s: the leader was unseated: %s", c.name, line)
			}
			for _, r := range []*relay{leader, second} {
				r.reject()
				r.admit()
			}
		}
	}
	settled(t, all)
	wantCampaignAfterDeath(t, all, log)
}

// wantCampaignAfterDeath ends the leader, and expects that a follower stands against it. Otherwise the test has shown nothing.
//
// On a busy machine, the followers' probes may time out, and raft's own timers would then elect a leader first. So those timers are
// suspended, and a follower that has seen the leader's streams end is reminded of that until one has stood.
func wantCampaignAfterDeath(t *testing.T, all []*member, log *eventLog) {
	t.Helper()
	leaderID, followers := all[0].node.Status().Node.ID, all[1:]
	stood := 0
	testutil.Eventually(t, "lb1 to lead while raft's timers are suspended", func() bool {
		stood = log.count("standing for election")
		setRaftTimers(t, followers, time.Hour)
		if allFollowFirst(all) {
			return true
		}
		setRaftTimers(t, followers, wan.Heartbeat)
		return false
	})
	for _, m := range followers {
		m.gone.Clear()
	}
	all[0].cut()
	testutil.Eventually(t, "a follower to stand against the dead leader", func() bool {
		for _, m := range followers {
			if _, isGone := m.gone.Load(leaderID); isGone {
				m.node.PeerGone(leaderID)
			}
		}
		return log.count("standing for election") > stood
	})
	setRaftTimers(t, followers, wan.Heartbeat)
	testutil.Eventually(t, "another to lead", func() bool { return leads(all[1]) || leads(all[2]) })
}
