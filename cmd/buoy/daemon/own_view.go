package daemon

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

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
				holders = a.lost.find(context.WithoutCancel(ctx), members)
			}
		})
	}
	kept := a.queryMembers(ctx, own)
	endQueries()
	search.Wait()
	holders = slices.Concat(kept, holders)                // A witness cannot ask the segment.
	if latest := a.node.Status(); latest.LeaderID == "" { // The queries can take so long that an election has become overdue.
		own.Raft.LastContactMS = latest.Raft.LastContactMS
	}
	own.FailsNetworkTest = !hasNetwork && len(holders) == 0
	if own.Others != nil && len(own.Others.Addresses) > 0 { // They have a newer log. A witness may list no address.
		own.Addresses = slices.Clone(own.Others.Addresses)
	}
	if !isElecting && own.Others == nil { // The hint lags behind a move, so a log that is up to date knows better.
		holders = a.addOwnHint(holders)
	}
	own.AddLostHolders(holders)
	a.addFirewall(own)
	if !isStarting {
		config, shell := os.Getenv("BUOY_CONFIG"), detectShellEnv()
		own.Recovery = adviseRecoveryCommands(os.Args, config, shell)
		if own.Node.Provider == wiring.DigitalOcean {
			own.AssignCommand = shell.asRoot() + formatProgram(os.Args, config) + " assign"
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lostHolderTimeout)
	defer cancel()
	return hostcheck.HasNetwork(ctx, a.lost.finder.config())
}

// addOwnHint returns holders or, if the API has named none in time, the addresses that the metadata service shows at this machine.
func (a nodeAPI) addOwnHint(holders []view.LostHolder) []view.LostHolder {
	self := a.node.Contact()
	if len(holders) > 0 || self.Hint == nil {
		return holders
	}
	var own []view.LostHolder
	for _, ip := range self.Hint.Held {
		own = append(own, view.LostHolder{IP: ip, Member: self.Name})
	}
	return own
}

// queryMembers completes own, the status of a node that knows no leader. It replaces the entry of each other member with
// what that member reports about itself, or notes why the member does not answer. If the other members have a leader, it
// sets own.Others to the view of that leader or of a follower. It returns the addresses that the others keep without a majority.
func (a nodeAPI) queryMembers(ctx context.Context, own *view.Status) (kept []view.LostHolder) {
	var all sync.WaitGroup
	views := make([]view.Status, len(own.Members))
	for i, m := range own.Members {
		if m.ID == own.Self {
			continue
		}
		all.Go(func() {
			theirs, err := a.peers.Status(ctx, m.RaftID, m.Address)
			if self, ok := theirs.Own(); err == nil && ok {
				own.Members[i] = self
				views[i] = theirs
			}
			own.Members[i].Silence = describeNoAnswer(err)
			own.Members[i].Refuses = isCertificateRejected(err)
		})
	}
	all.Wait()
	for _, theirs := range views {
		leader, known := theirs.Leader()
		known = known && leader.Address != own.Node.Address // The member may not have noticed yet that this node no longer leads.
		if known && (own.Others == nil || leader.Self) {
			own.Others = &theirs
		}
		kept = append(kept, theirs.ListOwnKeptAddresses()...)
	}
	return kept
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
