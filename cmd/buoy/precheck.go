package main

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

// obstacleTimeout is how long an obstacle to `buoy leave` must last. An election takes about a second, and the status
// needs a moment to show the effect of the previous command, such as `buoy undrain`.
const obstacleTimeout = 2 * time.Second

// memberCommand is a command that only a member can run. before is the status at its start.
type memberCommand func(cmd *cobra.Command, args []string, client *api.Local, before view.Status) error

// onMember returns the RunE for run. It fails if this node is new or has left its cluster, because the daemon of such a
// node would wait for a leader.
func (g *globals) onMember(run memberCommand) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		client := g.newClient()
		s, err := client.Status(cmd.Context())
		if err != nil {
			return err
		}
		if len(s.Members) == 0 {
			return fmt.Errorf(`%s is not a member of a cluster: run this on a member, or see "buoy status" for how to join`, s.Self)
		}
		return run(cmd, args, client, s)
	}
}

// checkMayLeave returns an error if the status shows that this node cannot leave. The daemon would find that out only
// after it has handed over, or at the end of a long timeout.
func checkMayLeave(ctx context.Context, get statusFunc) error {
	limit, cancel := context.WithTimeout(ctx, obstacleTimeout)
	defer cancel()
	obstacle := ""
	_, _ = waitForStatus(limit, get, func(s view.Status) string { // Without a status, the daemon decides.
		obstacle = findLeaveObstacle(s)
		return obstacle
	})
	if obstacle != "" && ctx.Err() == nil {
		return fmt.Errorf("this node cannot leave, and nothing was changed: %s", obstacle)
	}
	return ctx.Err()
}

// findLeaveObstacle returns why this node cannot leave and what to do, or "" if s shows no reason.
func findLeaveObstacle(s view.Status) string {
	own, _ := s.Own()
	voters, up := s.Raft.Voters-1, s.Raft.Quorum+s.Raft.Tolerates-1 // without this node, if it votes
	switch stranded := findStranded(s, s.Self); {
	case len(s.Members) == 1:
		return "" // The daemon refuses the last member at once.
	case s.Raft.Leader == "":
		return `the cluster has no leader; "buoy status" says what to do`
	case s.Paused != nil && s.Holds(own):
		return `it holds an address, and the cluster is paused; run "buoy resume" first`
	case stranded.IsValid():
		return fmt.Sprintf(`no other balancer can take over %s; add one, or repair one that "buoy status" shows as unavailable`, stranded)
	case own.Voter && voters > 0 && up <= voters/2:
		return fmt.Sprintf(`the others would have no quorum, with %d of %d up; start the missing members, or "buoy remove" them`, up, voters)
	}
	return ""
}

// findStranded returns an address of holder that no other member can take over, or the zero Addr if there is none.
func findStranded(s view.Status, holder string) netip.Addr {
	for _, a := range s.Addresses {
		canTakeOver := func(m view.Member) bool { return m.ID != holder && (m.Eligible || m.CatchingUp) && hasRoom(s, m, a.IP) }
		if a.Holder == holder && !slices.ContainsFunc(s.Members, canTakeOver) {
			return a.IP
		}
	}
	return netip.Addr{}
}

// hasRoom reports whether the cloud lets m have ip in addition to the addresses that stay there.
func hasRoom(s view.Status, m view.Member, ip netip.Addr) bool {
	isInTheWay := func(a view.Address) bool { return a.Holder == m.ID && a.Moving == nil && a.IP.Is4() == ip.Is4() }
	return clouds.Of(m.Provider).MaxPerInstance == 0 || !slices.ContainsFunc(s.Addresses, isInTheWay)
}
