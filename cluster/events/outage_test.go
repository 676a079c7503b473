package events

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestOnlyALostAddressIsAnOutage(t *testing.T) {
	onlyRoles := []string{"role FAULT at 20s", "role MASTER at 20s"}
	for name, tc := range map[string]struct {
		provider string
		isKept   bool
		lasts    time.Duration
		want     []string
	}{
		"no majority":    {"layer2", false, 20 * time.Second, []string{"began lb1 FAULT at 0s", onlyRoles[0], "over lb1 MASTER at 20s", onlyRoles[1]}},
		"an election":    {"layer2", false, time.Second, nil},
		"a kept address": {"layer2", true, 20 * time.Second, onlyRoles},
		"a cloud":        {"hetzner", false, 20 * time.Second, onlyRoles},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []string
			began := time.Now()
			c := NewChanges(Options{LeaderlessGrace: 3 * time.Second, Log: hclog.NewNullLogger(), Event: func(string, ...any) {}, Notify: func(e fsm.Event) {
				what := string(e.Phase) + " " + e.From
				if e.Kind == fsm.EventRole {
					what = "role"
				}
				got = append(got, fmt.Sprintf("%s %s at %v", what, e.State, e.At.Sub(began)))
			}})
			samples := viewtest.Faults(began, tc.provider)
			healthy, lost := samples["healthy"], samples["no leader"]
			healthy.Raft.State, healthy.LeaderID = "Follower", "lb2-x"
			lost.LeaderID, lost.Addresses[0].Kept = "", tc.isKept
			c.Update(healthy, false, false)
			got = nil
			c.Update(lost, false, false)
			time.Sleep(tc.lasts)
			c.Update(lost, false, false)
			c.Update(healthy, false, false)
			if !slices.Equal(got, tc.want) {
				t.Errorf("%s: %q, want %q", name, got, tc.want)
			}
		})
	}
}
