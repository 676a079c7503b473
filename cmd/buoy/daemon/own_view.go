package daemon

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// silentMembersDelay is how long a daemon that has just started waits for the other members, before it asks the cloud about them.
const silentMembersDelay = 250 * time.Millisecond

// completeOwnView adds to own, the status of a node that knows no leader, what the other members, the cloud and this machine say.
func (a nodeAPI) completeOwnView(ctx context.Context, own *view.Status) {
	// A daemon that has just started finds a leader in a moment, unless the other members are silent.
	isStarting := time.Since(a.startedAt) <= startNoticeDelay
	queries, endQueries := context.WithCancel(context.WithoutCancel(ctx))
	members, isElecting := slices.Clone(own.Members), own.Electing()
	mayBeElsewhere := !own.HoldsAlone && (!own.OnOwnNetwork() || own.MayBeKeptElsewhere())
	var holders []view.LostHolder
	hasNetwork := true
	var search sync.WaitGroup
	if a.lost != nil && !isElecting && len(members) > 1 {
		search.Go(func() {
			if isStarting && clock.Sleep(queries, silentMembersDelay) != nil {
				return
			}
			search.Go(func() { hasNetwork = a.hasNetwork(ctx) })
			if mayBeElsewhere {
				holders = a.lost.find(context.WithoutCancel(ctx), members, a.reuse)
			}
		})
	}
	views, errs := a.queryMembers(ctx, *own)
	kept := own.AddOtherViews(views)
	for i, err := range errs {
		own.Members[i].Silence, own.Members[i].Refuses = describeNoAnswer(err), isCertificateRejected(err)
	}
	endQueries()
	search.Wait()
	holders = slices.Concat(kept, holders)                // A witness cannot ask the segment.
	if latest := a.node.Status(); latest.LeaderID == "" { // The queries can take so long that an election has become overdue.
		own.Raft.LastContactMS = latest.Raft.LastContactMS
	}
	own.FailsNetworkTest = !hasNetwork && len(holders) == 0
	own.AddLostHolders(holders)
	if !isElecting && own.Others == nil {
		own.LacksHolderProgram = a.lacksHolderProgram(*own)
		own.UseHints()
	}
	a.addFirewall(own)
	if !isStarting {
		config, shell := os.Getenv("BUOY_CONFIG"), detectShellEnv()
		own.Recovery = adviseRecoveryCommands(os.Args, config, shell)
		if own.Node.Provider == wiring.DigitalOcean {
			own.AssignCommand = shell.asRoot() + formatProgram(os.Args, config) + " assign"
		}
		if segment, isLayer2 := a.holders.provider.(*layer2.Provider); isLayer2 && !isElecting {
			own.AddableIPs = segment.FindAddable()
		}
	}
	own.Diagnose()
}

// completeLoneLeaderView tests the network of this leader if it has lost its partner. Only in a pair can a leader be cut off.
func (a nodeAPI) completeLoneLeaderView(ctx context.Context, own *view.Status) {
	if a.lost != nil && own.Pair && own.PartnerOf(own.Self).State == view.StateUnreachable && !a.hasNetwork(ctx) {
		own.FailsNetworkTest = true
		own.Diagnose()
	}
}

// hasNetwork is hostcheck.HasNetwork, with as much time as the search for lost holders has.
func (a nodeAPI) hasNetwork(ctx context.Context) bool {
	if last := a.lost.hadNetworkAt.Load(); last != nil && time.Since(*last) < a.reuse {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lostHolderTimeout)
	defer cancel()
	if !hostcheck.HasNetwork(ctx, a.lost.finder.config()) {
		return false
	}
	a.lost.hadNetworkAt.Store(new(time.Now()))
	return true
}

// lacksHolderProgram returns the value for own.LacksHolderProgram. A witness does not know the balancers' programs.
func (a nodeAPI) lacksHolderProgram(own view.Status) bool {
	if a.lost != nil && a.lost.finder.config().Provider.Command != nil {
		return len(a.lost.finder.config().Provider.Command.Holder) == 0
	}
	return slices.ContainsFunc(own.Members, func(m view.Member) bool { return m.Provider == "command" })
}

// queryMembers returns the own views of the other members in own that answer. errs has an element for each member,
// which says why that member has not answered.
func (a nodeAPI) queryMembers(ctx context.Context, own view.Status) (views []view.Status, errs []error) {
	views, errs = make([]view.Status, len(own.Members)), make([]error, len(own.Members))
	var all sync.WaitGroup
	for i, m := range own.Members {
		if m.ID != own.Self {
			all.Go(func() { views[i], errs[i] = a.peers.Status(ctx, m.RaftID, m.Address) })
		}
	}
	all.Wait()
	return slices.DeleteFunc(views, func(theirs view.Status) bool {
		_, isMember := theirs.Own()
		return !isMember
	}), errs
}

// describeNoAnswer returns why a member has not answered. It returns "" if the member has answered, or if
// its daemon is stopped.
func describeNoAnswer(err error) string {
	switch {
	case err == nil || errors.Is(err, syscall.ECONNREFUSED):
		return ""
	case errors.Is(err, context.DeadlineExceeded), network.TimedOut(err), errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return view.SilenceOfMachine
	}
	return oneline.Of(err.Error())
}
