package events

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestLogNamesLeadersAndMissingMembers expects one line for each change, however many steps see it.
func TestLogNamesLeadersAndMissingMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		record := NewFaultRecord(nil)
		c := NewChanges(Options{
			LeaderlessGrace: 3 * time.Second, Faults: record, Event: func(string, ...any) {},
			Log: hclog.New(&hclog.LoggerOptions{Output: &out, DisableTime: true}),
		})
		ledBy := func(leader string, term uint64) *diagnosis.Facts {
			s := &diagnosis.Facts{Self: "lb3", Raft: view.Raft{Leader: leader, Term: term, Voters: 3, Quorum: 2}}
			others := view.StateUnreachable
			if leader != "" {
				s.LeaderID, others = leader+"-5f3a", view.StateBackup
			}
			s.Members = []view.Member{{ID: "lb1", Voter: true, State: others}, {ID: "lb2", Voter: true, State: others}, {ID: "lb3", Voter: true}}
			return s
		}
		go record.Inquire(t.Context(), func(context.Context) *diagnosis.Facts { return ledBy("", 3) })
		for _, s := range []*diagnosis.Facts{ledBy("lb1", 2), ledBy("lb2", 3), ledBy("", 3), ledBy("lb2", 4)} {
			for range 30 {
				c.Update(s, false, false)
				time.Sleep(time.Second)
			}
		}
		want := `[INFO]  leader elected: leader=lb1 term=2
[INFO]  leader elected: leader=lb2 term=3
[WARN]  no leader: buoy cannot move the address: last_leader=lb2
[WARN]  no quorum: members do not answer: missing="lb1, lb2"
[INFO]  leader elected: leader=lb2 term=4`
		if got := strings.TrimSpace(out.String()); got != want {
			t.Errorf("the log is\n%s\nwant\n%s", got, want)
		}
	})
}
