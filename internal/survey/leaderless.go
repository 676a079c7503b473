package survey

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// silentMembersDelay is how long a daemon that has just started waits for the other members, before it asks the cloud
// about them.
const silentMembersDelay = 250 * time.Millisecond

// minQueryTime is how long the members have to answer, even if the wait for a lost leader has used up the survey's
// time. Otherwise an ordinary election would look like the loss of the quorum.
const minQueryTime = 400 * time.Millisecond

// completeLeaderlessView adds to own, the view of a node that knows no leader, what the other members, the cloud and
// this machine say.
func (s Survey) completeLeaderlessView(ctx context.Context, own *diagnosis.Facts) {
	// A daemon that has just started finds a leader in a moment, unless the other members are silent.
	isStarting := s.IsStarting()
	queries, endQueries := context.WithCancel(context.WithoutCancel(ctx))
	logged := loggedCluster{slices.Clone(own.Members), slices.Clone(own.Addresses), own.ListClientPorts()}
	self, _ := own.Own()
	isElecting := own.Electing()
	mayBeElsewhere := !own.HoldsAlone && (!own.OnOwnNetwork() || own.MayBeKeptElsewhere())
	var holders []view.LostHolder
	hasNetwork := true
	var search sync.WaitGroup
	if s.Holders != nil && !isElecting && len(logged.members) > 1 {
		search.Go(func() {
			if isStarting && clock.Sleep(queries, silentMembersDelay) != nil {
				return
			}
			search.Go(func() { hasNetwork = s.Holders.hasNetwork(ctx, s.reuse) })
			if self.Role == fsm.RoleWitness {
				holders = s.Holders.findReached(context.WithoutCancel(ctx), logged)
			} else if mayBeElsewhere {
				holders = s.Holders.find(context.WithoutCancel(ctx), logged, s.reuse)
			}
		})
	}
	views, errs := s.queryMembers(ctx, own)
	kept := own.AddOtherViews(views)
	for i, err := range errs {
		facts := own.EditMember(own.Members[i].ID)
		facts.Silence, facts.Refuses = describeNoAnswer(err), network.IsCertificateRejected(err)
	}
	endQueries()
	search.Wait()
	holders = slices.Concat(kept, holders) // A witness cannot ask the segment, so only the members tell who keeps what.
	// The queries can take so long that an election has become overdue.
	if latest := s.OwnView(); latest.LeaderID == "" {
		own.Raft.LastContactMS = latest.Raft.LastContactMS
	}
	own.FailsNetworkTest = !hasNetwork && len(holders) == 0
	own.AddLostHolders(holders)
	if !isElecting && own.Others == nil {
		own.LacksHolderProgram = s.Adviser.LacksHolderProgram(own)
		own.UseHints()
	}
	s.Adviser.AddFirewall(own)
	if !isStarting {
		s.Adviser.AddRescueCommands(own, isElecting)
	}
	own.Diagnose()
}

// queryMembers returns the own views of the other members in own that answer. errs has an element for each member,
// which says why that member has not answered.
func (s Survey) queryMembers(ctx context.Context, own *diagnosis.Facts) (views []view.Status, errs []error) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < minQueryTime {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), minQueryTime)
		defer cancel()
	}
	views, errs = make([]view.Status, len(own.Members)), make([]error, len(own.Members))
	var all sync.WaitGroup
	for i, m := range own.Members {
		if m.ID != own.Self {
			all.Go(func() { views[i], errs[i] = s.AskMember(ctx, own.OfMember(m.ID).RaftID, m.Address) })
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
		return diagnosis.SilenceOfMachine
	}
	return oneline.Of(err.Error())
}
