package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// These are the times for which a command waits for an obstacle to go away.
const (
	// statusLagTimeout is for an obstacle that only an operator can remove. The status needs a moment to show the effect of the
	// previous command, such as `buoy undrain`.
	statusLagTimeout = 2 * time.Second
	// restartTimeout is long enough for a daemon or HAProxy to restart.
	restartTimeout = 10 * time.Second
	// recoveryTimeout is for an obstacle that may go away by itself, such as an election or a balancer that is booting.
	recoveryTimeout = transferTimeout
)

// obstacle is a reason why a command cannot succeed now. The zero value means that there is none.
type obstacle struct {
	text       string        // the reason, and what to do if it lasts
	awaited    string        // what the command waits for; "" if the wait is too short to mention
	timeout    time.Duration // how long the command waits
	isOptional bool          // the command goes ahead after the timeout, instead of failing
}

// waitOutObstacles polls the status until find returns no obstacle, and returns that status. If an obstacle that is not optional
// outlasts its timeout, the error has its text.
func waitOutObstacles(ctx context.Context, progress io.Writer, get statusFunc, find func(view.Status) obstacle) (view.Status, error) {
	began := time.Now()
	var last obstacle
	since, announced := began, ""
	for {
		s, err := get(ctx)
		if err != nil {
			return s, err
		}
		found := find(s)
		if found.timeout != last.timeout { // The wait does not start again merely because the text has changed.
			last, since = found, time.Now()
		}
		isOver := time.Since(since) >= found.timeout || time.Since(began) >= recoveryTimeout
		switch {
		case found == obstacle{}, isOver && found.isOptional:
			return s, nil
		case isOver:
			return s, errors.New(found.text)
		case time.Since(began) >= time.Second && found.awaited != "" && found.awaited != announced:
			output.Progress(progress, "waiting up to %.0f s for %s", found.timeout.Seconds(), found.awaited)
			announced = found.awaited
		}
		if err := clock.Sleep(ctx, api.StatusPollInterval); err != nil {
			return s, err
		}
	}
}

// memberCommand is a command that only a member can run. before is the status at its start.
type memberCommand func(cmd *cobra.Command, args []string, client *api.Local, before view.Status) error

// onMember returns the RunE for run. It waits while this node is forming or joining a cluster. On any other node without a cluster
// it fails at once, because the daemon would wait for a leader in vain.
func (g *globals) onMember(run memberCommand) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		client := g.newClient()
		s, err := waitOutObstacles(cmd.Context(), cmd.ErrOrStderr(), client.Status, findMembershipObstacle)
		if err != nil {
			return err
		}
		return run(cmd, args, client, s)
	}
}

// findMembershipObstacle returns an obstacle unless this node is a member of a cluster that has formed.
func findMembershipObstacle(s view.Status) obstacle {
	switch {
	case s.IsForming:
		return obstacle{
			text:    s.Self + ` is still forming or joining its cluster, and nothing was changed: "buoy status" says what it is waiting for`,
			awaited: s.Self + " to form or join its cluster", timeout: recoveryTimeout,
		}
	case len(s.Members) == 0:
		return obstacle{text: s.Self + ` is not a member of a cluster: run this on a member, or see "buoy status" for how to join`}
	}
	return obstacle{}
}

// findLeaveObstacle returns why this node cannot leave, if s shows a reason. The daemon would find out most reasons only after it has
// handed over.
func findLeaveObstacle(s view.Status) obstacle {
	own, _ := s.Own()
	voters, up := s.Raft.Voters-1, s.Raft.Quorum+s.Raft.Tolerates-1 // without this node, if it votes
	ip := s.FindObstacle(s.Self)
	switch {
	case len(s.Members) == 1:
		return obstacle{} // The daemon refuses the last member at once.
	case s.Raft.Leader == "":
		return obstacle{text: `the cluster has no leader; "buoy status" says what to do`, awaited: "the cluster to elect a leader", timeout: recoveryTimeout}
	case s.Paused != nil && s.Holds(own):
		return obstacle{text: `it holds an address, and the cluster is paused; run "buoy resume" first`, timeout: statusLagTimeout}
	case ip.Succession.Obstacle == placement.ObstacleNoRoom, ip.Succession.Obstacle == placement.ObstacleUnavailable:
		return newNoSpareObstacle(ip)
	case ip.Succession.Obstacle == placement.ObstacleFailing:
		return newFailingObstacle(ip, ip.AdviseOnFailingStandbys())
	case own.Voter && voters > 0 && up <= voters/2:
		return obstacle{
			text:    fmt.Sprintf(`the others would have no quorum, with %d of %d up; start the missing members, or "buoy remove" them`, up, voters),
			awaited: "the missing members, which the quorum needs", timeout: restartTimeout,
		}
	case ip.Succession.Obstacle == placement.ObstacleUnchecked:
		return newUncheckedObstacle(ip)
	}
	return obstacle{}
}

// newNoSpareObstacle returns the obstacle that no balancer can take over ip now.
func newNoSpareObstacle(ip view.Address) obstacle {
	text := fmt.Sprintf(`no other balancer can take over %s; add one, or repair one that "buoy status" shows as unavailable`, ip.IP)
	if ip.Succession.Obstacle == placement.ObstacleNoRoom {
		return obstacle{text: text, timeout: statusLagTimeout}
	}
	return obstacle{
		text:    fmt.Sprintf("no other balancer can take over %s, because %s; repair that first", ip.IP, ip.Succession.Reason),
		awaited: fmt.Sprintf("a standby to be able to take over %s", ip.IP), timeout: recoveryTimeout,
	}
}

// newFailingObstacle returns the obstacle that the standbys are known to fail the clients of ip. advice follows that fact.
func newFailingObstacle(ip view.Address, advice string) obstacle {
	return obstacle{
		text:    ip.DescribeFailingStandbys(ip.Succession.From) + advice,
		awaited: "a standby to recover: " + ip.Succession.Reason, timeout: view.StandbyRecoveryTimeout,
	}
}

// newUncheckedObstacle returns the obstacle that the successor for ip is still being checked. It only delays a command, so that a
// standby that was restarted with a broken configuration is found out before it gets the address.
func newUncheckedObstacle(ip view.Address) obstacle {
	return obstacle{awaited: "the health checks of " + ip.Succession.To, timeout: restartTimeout, isOptional: true}
}
