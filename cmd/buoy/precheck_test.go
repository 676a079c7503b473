package main

import (
	"context"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// newSpreadStatus returns the status of lb1 at DigitalOcean. lb1 and lb2 have an address each, and lb3 is the spare.
func newSpreadStatus() view.Status {
	s := view.Status{Self: "lb1", Raft: view.Raft{Leader: "lb1", Voters: 3, Quorum: 2, Tolerates: 1}, Addresses: []view.Address{
		{IP: netip.MustParseAddr("203.0.113.10"), Holder: "lb1"}, {IP: netip.MustParseAddr("203.0.113.11"), Holder: "lb2"},
	}}
	for _, id := range []string{"lb1", "lb2", "lb3"} {
		s.Members = append(s.Members, view.Member{ID: id, Provider: "digitalocean", Role: fsm.RoleBalancer, Voter: true, Eligible: true})
	}
	return s
}

func TestLeaveIsRefused(t *testing.T) {
	const noSpare = "no other balancer can take over 203.0.113.10"
	for name, tc := range map[string]struct {
		lb3    view.Member // what differs from an eligible member
		change func(*view.Status)
		want   string
		wait   time.Duration // how long the refusal may take, if that is more than 2 s
	}{
		"there is a spare":           {lb3: view.Member{Eligible: true}},
		"the spare is catching up":   {lb3: view.Member{CatchingUp: true}},
		"the spare is drained":       {lb3: view.Member{Role: fsm.RoleBalancer, Drain: &view.Drain{}}, want: noSpare},
		"the spare stays broken":     {lb3: view.Member{Role: fsm.RoleBalancer}, want: noSpare, wait: time.Minute},
		"the third is a witness":     {lb3: view.Member{Role: fsm.RoleWitness}, want: noSpare},
		"a machine can have several": {change: func(s *view.Status) { s.Members[1].Provider = "hetzner" }},
		"the other address is IPv6":  {change: func(s *view.Status) { s.Addresses[1].IP = netip.MustParseAddr("2001:db8::1") }},
		"a move makes room":          {change: func(s *view.Status) { s.Addresses[1].Moving = &view.Moving{To: "lb3"} }},
		"it holds nothing":           {change: func(s *view.Status) { s.Self, s.Paused = "lb3", &fsm.Pause{} }},
		"paused":                     {change: func(s *view.Status) { s.Paused = &fsm.Pause{} }, want: "buoy resume"},
		"no leader":                  {change: func(s *view.Status) { s.Raft.Leader = "" }, want: "no leader", wait: time.Minute},
		"the quorum needs it": {
			change: func(s *view.Status) { s.Addresses, s.Raft.Tolerates = s.Addresses[:1], 0 },
			want:   "no quorum, with 1 of 2 up", wait: 10 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSpreadStatus()
				tc.lb3.ID, tc.lb3.Provider, tc.lb3.Voter = "lb3", "digitalocean", true
				s.Members[2] = tc.lb3
				if tc.change != nil {
					tc.change(&s)
				}
				began := time.Now()
				err := checkMayLeave(t.Context(), io.Discard, func(context.Context) (view.Status, error) { return s, nil })
				if (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
					t.Errorf("got %v, want %q", err, tc.want)
				}
				if took := time.Since(began); took > max(tc.wait, 2*time.Second) {
					t.Errorf("took %v", took)
				}
			})
		})
	}
}

func TestCommandsWaitForAPassingState(t *testing.T) {
	spareStarts := func(s *view.Status) { s.Members[2].Eligible = false }
	for name, tc := range map[string]struct {
		find   func(view.Status) obstacle
		change func(*view.Status)
		lasts  time.Duration
	}{
		"the cluster forms":              {findMembershipObstacle, func(s *view.Status) { s.Members, s.IsForming = nil, true }, 30 * time.Second},
		"leave during an election":       {findLeaveObstacle, func(s *view.Status) { s.Raft.Leader = "" }, 30 * time.Second},
		"leave while a voter restarts":   {findLeaveObstacle, func(s *view.Status) { s.Raft.Tolerates = 0 }, 5 * time.Second},
		"leave while the spare starts":   {findLeaveObstacle, spareStarts, 30 * time.Second},
		"drain while the spare starts":   {(&drainCommand{node: "lb1"}).findObstacle, spareStarts, 30 * time.Second},
		"--force while the spare starts": {(&drainCommand{node: "lb1", force: true}).findObstacle, spareStarts, 5 * time.Second},
		"leave until the spare's drain ends": {findLeaveObstacle, func(s *view.Status) {
			s.Members[2].Eligible, s.Members[2].Drain = false, &view.Drain{Until: new(s.Time.Add(30 * time.Second))}
		}, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var progress strings.Builder
				_, err := waitOutObstacles(t.Context(), &progress, func(context.Context) (view.Status, error) {
					s := newSpreadStatus()
					if time.Since(began) < tc.lasts {
						tc.change(&s)
					}
					return s, nil
				}, tc.find)
				if took := time.Since(began); err != nil || took != tc.lasts || strings.Count(progress.String(), "waiting") != 1 {
					t.Errorf("got %v after %v, with the progress %q", err, took, &progress)
				}
			})
		})
	}
}
