package walk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// This file gives the alerts the status that package cmd/buoy/daemon would give them. Its functions and times have the
// names that they have there, and must follow them. They leave out only the advice for operators.

const (
	leaderViewTimeout   = time.Second
	leaderRetryInterval = 50 * time.Millisecond
	startNoticeDelay    = 3 * time.Second
	lostHolderTimeout   = 1500 * time.Millisecond
	lifetimePerAddress  = 2 * time.Second
	connectionLifetime  = 8 * time.Second
	watchReuse          = 15 * time.Second
)

// nodeAPI completes the status of one daemon.
type nodeAPI struct {
	process   process
	node      host.Daemon
	provider  assigner.Provider // nil on a witness
	startedAt time.Time
	lost      *lostHolderCache
	reuse     time.Duration // how much longer than usual the cloud's last answers count
}

// lostHolderCache has the last answers of the cloud and of the holders.
type lostHolderCache struct {
	// searching is held during a search, and protects the next three fields. It is a channel because simulated time
	// stands still while a goroutine waits for a mutex.
	searching   chan struct{}
	holdings    map[netip.Addr]assigner.Holding
	expiresAt   time.Time
	connections map[string]holderConnection

	hadNetworkAt atomic.Pointer[time.Time]
}

// holderConnection is the last attempt to connect to a holder as a client.
type holderConnection struct {
	accepted  bool
	expiresAt time.Time
}

// alertCluster is the notify.Cluster of one daemon.
type alertCluster struct {
	nodeAPI
	lacksQuorum bool
}

func newAlertCluster(p process, d host.Daemon, config host.Machine) *alertCluster {
	lost := &lostHolderCache{
		searching: make(chan struct{}, 1),
		holdings:  map[netip.Addr]assigner.Holding{}, connections: map[string]holderConnection{},
	}
	node := nodeAPI{process: p, node: d, provider: config.Provider, startedAt: time.Now(), lost: lost}
	return &alertCluster{nodeAPI: node}
}

// WatchStatus returns the status for a regular look at the verdict.
func (c *alertCluster) WatchStatus(ctx context.Context) view.Status {
	node := c.nodeAPI
	if c.lacksQuorum {
		node.reuse = watchReuse
	}
	status := node.fetchLeaderView(ctx)
	isLoneLeader := status.Pair && status.PartnerOf(status.Self).State == view.StateUnreachable
	c.lacksQuorum = isLoneLeader || (status.Raft.Leader == "" && !status.Electing())
	if status.LeaderID != "" && !status.IsLeadersView() {
		ctx, cancel := context.WithTimeout(ctx, leaderViewTimeout)
		defer cancel()
		views, _ := c.queryMembers(ctx, status)
		status.Others = status.FindViewWithLeader(views)
	}
	return status
}

// AskMember passes request to the alerts of another member, over the private network.
func (c *alertCluster) AskMember(
	ctx context.Context, member view.Member, request notify.Request,
) (answer notify.Answer, err error) {
	known, isMember := c.View().Member(member.ID)
	if !isMember {
		return answer, fmt.Errorf("%s is not in this node's log yet", member.ID)
	}
	if _, err := c.process.dial(ctx, known.RaftID, known.Address); err != nil {
		return answer, err
	}
	var alerts *notify.Alerts
	c.process.locked(func() {
		for _, m := range c.process.machines {
			if m.member.Address == known.Address {
				alerts = m.alerts
			}
		}
	})
	if alerts == nil {
		return answer, fmt.Errorf("%s does not know this request", member.ID)
	}
	answer, err = alerts.Answer(passAsJSON(request))
	return passAsJSON(answer), err
}

// passAsJSON returns what the network leaves of value.
func passAsJSON[T any](value T) (received T) {
	encoded, err := json.Marshal(value)
	if err = errors.Join(err, json.Unmarshal(encoded, &received)); err != nil {
		panic(err)
	}
	return received
}

// View returns the node's own view.
func (a nodeAPI) View() view.Status { return a.node.Status() }

// Status returns what `buoy status` shows.
func (a nodeAPI) Status(ctx context.Context) view.Status {
	s := a.fetchLeaderView(ctx)
	if s.Raft.Leader != "" && s.IsUnreached() && time.Since(a.startedAt) > startNoticeDelay {
		s.ExplainOwnSilence(a.node.Status())
	}
	return s
}

// askStatus returns the own view of another member.
func (a nodeAPI) askStatus(ctx context.Context, id, address string) (view.Status, error) {
	peer, err := a.process.dial(ctx, id, address)
	if err != nil {
		return view.Status{}, err
	}
	return passAsJSON(peer.(host.Daemon).Status()), nil
}

func (a nodeAPI) fetchLeaderView(ctx context.Context) view.Status {
	ctx, cancel := context.WithTimeout(ctx, leaderViewTimeout)
	defer cancel()
	for {
		own := a.node.Status()
		switch own.LeaderID {
		case own.Node.ID:
			a.completeLoneLeaderView(&own)
			return own
		case "":
			a.completeOwnView(ctx, &own)
			return own
		}
		attempt, cancel := context.WithTimeout(ctx, leaderViewTimeout/2)
		theirs, err := a.askStatus(attempt, own.LeaderID, own.LeaderAddress)
		cancel()
		if err == nil && theirs.Raft.Leader == theirs.Self {
			return theirs.SeenFrom(own)
		}
		if clock.Sleep(ctx, leaderRetryInterval) == nil {
			continue
		}
		if err == nil {
			own.Raft.Leader = ""
			if theirs.Raft.Leader == "" {
				own.Raft.LastContactMS = theirs.Raft.LastContactMS
			}
			own.Diagnose()
			return own
		}
		fact := fmt.Sprintf("the leader %s could not be asked: %v", own.Raft.Leader, err)
		own.Warn(view.NewFinding(view.OwnView, fact))
		return own
	}
}

func (a nodeAPI) completeOwnView(ctx context.Context, own *view.Status) {
	members, isElecting := slices.Clone(own.Members), own.Electing()
	mayBeElsewhere := !own.HoldsAlone && (!own.OnOwnNetwork() || own.MayBeKeptElsewhere())
	var holders []view.LostHolder
	hasNetwork := true
	var search sync.WaitGroup
	if !isElecting && len(members) > 1 {
		search.Go(func() { hasNetwork = a.hasNetwork() })
		if mayBeElsewhere {
			search.Go(func() { holders = a.findLostHolders(context.WithoutCancel(ctx), members) })
		}
	}
	views, errs := a.queryMembers(ctx, *own)
	kept := own.AddOtherViews(views)
	for i, err := range errs {
		own.Members[i].Silence = ""
		if errors.Is(err, context.DeadlineExceeded) {
			own.Members[i].Silence = view.SilenceOfMachine
		}
	}
	search.Wait()
	holders = slices.Concat(kept, holders)
	if latest := a.node.Status(); latest.LeaderID == "" {
		own.Raft.LastContactMS = latest.Raft.LastContactMS
	}
	own.FailsNetworkTest = !hasNetwork && len(holders) == 0
	own.AddLostHolders(holders)
	if !isElecting && own.Others == nil {
		own.UseHints()
	}
	own.Diagnose()
}

func (a nodeAPI) completeLoneLeaderView(own *view.Status) {
	if own.Pair && own.PartnerOf(own.Self).State == view.StateUnreachable && !a.hasNetwork() {
		own.FailsNetworkTest = true
		own.Diagnose()
	}
}

// hasNetwork reports whether the machine gets a connection to the cloud's API. A machine that does not use the API
// needs only a link, and always has its private one.
func (a nodeAPI) hasNetwork() bool {
	if last := a.lost.hadNetworkAt.Load(); last != nil && time.Since(*last) < a.reuse {
		return true
	}
	p := a.process
	var isConnected, failsAtOnce bool
	p.locked(func() {
		isConnected = p.provider == layer2 || !p.isBalancer() || (p.canSend() && !p.apiGone && !p.noResolver)
		failsAtOnce = p.public == noRoute
	})
	if isConnected {
		a.lost.hadNetworkAt.Store(new(time.Now()))
	} else if !failsAtOnce {
		time.Sleep(lostHolderTimeout)
	}
	return isConnected
}

func (a nodeAPI) queryMembers(ctx context.Context, own view.Status) (views []view.Status, errs []error) {
	views, errs = make([]view.Status, len(own.Members)), make([]error, len(own.Members))
	var all sync.WaitGroup
	for i, m := range own.Members {
		if m.ID != own.Self {
			all.Go(func() { views[i], errs[i] = a.askStatus(ctx, m.RaftID, m.Address) })
		}
	}
	all.Wait()
	return slices.DeleteFunc(views, func(theirs view.Status) bool {
		_, isMember := theirs.Own()
		return !isMember
	}), errs
}

// findLostHolders returns which of the members have a floating IP, according to the provider.
func (a nodeAPI) findLostHolders(ctx context.Context, members []view.Member) (found []view.LostHolder) {
	if a.provider == nil {
		return nil
	}
	c, ips := a.lost, a.process.ips
	c.searching <- struct{}{}
	defer func() { <-c.searching }()
	ctx, cancel := context.WithTimeout(ctx, lostHolderTimeout)
	defer cancel()
	asksCloud := !time.Now().Before(c.expiresAt.Add(a.reuse))
	for _, ip := range ips {
		if asksCloud {
			delete(c.holdings, ip)
			if holding, err := a.provider.Holder(ctx, ip); err == nil {
				c.holdings[ip] = holding
			}
		}
		for _, m := range members {
			if m.Instance != "" && m.Instance == c.holdings[ip].Instance {
				accepts := m.ID != a.process.member.Name && a.acceptsClients(ctx, ip, m.ID)
				found = append(found, view.LostHolder{IP: ip, Member: m.ID, Accepts: accepts})
			}
		}
	}
	if asksCloud {
		c.expiresAt = time.Now().Add(time.Duration(len(ips)) * lifetimePerAddress)
	}
	return found
}

// acceptsClients reports whether the holder of ip has recently accepted a connection from this machine.
func (a nodeAPI) acceptsClients(ctx context.Context, ip netip.Addr, holder string) bool {
	if last := a.lost.connections[holder]; time.Now().Before(last.expiresAt) {
		return last.accepted
	}
	var err error
	a.process.locked(func() { err = publicNetwork{a.process.machine}.probe(ip) })
	lifetime := connectionLifetime
	switch {
	case err == nil:
		lifetime *= 2
	case errors.Is(err, context.DeadlineExceeded):
		<-ctx.Done()
	}
	a.lost.connections[holder] = holderConnection{err == nil, time.Now().Add(lifetime)}
	return err == nil
}
