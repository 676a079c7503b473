package cluster

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// newClaimFacts returns what lb1, the leader of term 7, knows when it begins to move the address from itself to lb2.
func newClaimFacts() claimFacts {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	lb1, lb2 := fsm.Member{ID: "lb1", Instance: "101"}, fsm.Member{ID: "lb2", Instance: "102"}
	return claimFacts{
		now:   now,
		order: fsm.Order{IP: testIP, To: "lb2", Term: 7},
		state: fsm.State{
			Members: map[string]fsm.Member{"lb1": lb1, "lb2": lb2},
			Claims:  map[netip.Addr]fsm.Holding{testIP: {Holder: "lb1", Instance: "101", Since: now.Add(-time.Hour)}},
			Orders:  map[netip.Addr]fsm.Order{},
		},
		addr:     address{target: "lb2", observedLocation: observedLocation{instance: "101", known: true}},
		memory:   assigner.Memory{Move: assigner.Move{To: "101"}},
		self:     lb1,
		bootedAt: now.Add(-2 * time.Hour),
		term:     7, readyAt: now.Add(-time.Minute), wroteLast: true,
	}
}

func TestBuildRequest(t *testing.T) {
	type change func(f *claimFacts)
	logged := func(order fsm.Order) change { return func(f *claimFacts) { f.state.Orders[testIP] = order } }
	var (
		stays        change = func(f *claimFacts) { f.order.To, f.addr.target = "lb1", "lb1" }
		silent       change = func(f *claimFacts) { f.order.Silent = true }
		failed       change = func(f *claimFacts) { f.addr.failures = 1 }
		seenAtLB2    change = func(f *claimFacts) { f.addr.instance = "102" }
		confirmed    change = func(f *claimFacts) { f.addr.member = f.addr.target }
		hinted       change = func(f *claimFacts) { f.addr.drift.verifyAt = f.now }
		keepalived   change = func(f *claimFacts) { f.addr.reclaimCause = reclaimFromKeepalived }
		vacant       change = func(f *claimFacts) { f.addr.wasVacant = true }
		rebooted     change = func(f *claimFacts) { f.bootedAt = f.now }
		otherWrote   change = func(f *claimFacts) { f.wroteLast = false }
		otherMachine change = func(f *claimFacts) { f.self.Instance = "109" }
		rejoined     change = func(f *claimFacts) { f.self.ID, f.order.To = "lb1-again", "lb1-again" }
		bareLB2      change = func(f *claimFacts) { f.self = fsm.Member{ID: "lb2"} }
		newTerm      change = func(f *claimFacts) { f.addr.observedLocation = observedLocation{} }
	)
	readyAt := newClaimFacts().readyAt
	move := assigner.Request{Instance: "102", RecordedHolder: "101"}
	verifyFirst := assigner.Request{Instance: "102"}
	for _, row := range []struct {
		name    string
		changes []change
		want    assigner.Request // without the fields that are the same in all rows
	}{
		{"the ordinary failover", nil, move},
		{"the holder is lost", []change{silent}, assigner.Request{Instance: "102", RecordedHolder: "101", AfterLoss: true}},
		{"the second attempt", []change{silent, failed}, verifyFirst},
		{"the cloud has shown the address at the target", []change{silent, seenAtLB2, confirmed}, verifyFirst},
		{"the cloud has accepted the order", []change{logged(fsm.Order{To: "lb2", Accepted: readyAt})}, verifyFirst},
		{
			"a former leader has got no answer",
			[]change{logged(fsm.Order{To: "lb2", Term: 6, Requests: 1})},
			assigner.Request{Instance: "102", RecordedHolder: "101", Unanswered: readyAt},
		},
		{"its order was declined", []change{logged(fsm.Order{To: "lb2", Term: 6, Requests: 1, Declined: 1})}, move},
		{"its order was for another member", []change{logged(fsm.Order{To: "lb3", Term: 6})}, move},
		{"the unanswered order is this leader's", []change{logged(fsm.Order{To: "lb2", Term: 7})}, move},
		{"the target leads, and has no Instance", []change{bareLB2, newTerm}, assigner.Request{RecordedHolder: "101"}},

		{"at rest", []change{stays}, assigner.Request{Instance: "101", Recorded: true}},
		{"after a reboot", []change{stays, rebooted}, assigner.Request{Instance: "101"}},
		{"another node has had a ticket", []change{stays, otherWrote}, assigner.Request{Instance: "101"}},
		{"an order is open", []change{stays, logged(fsm.Order{To: "lb2"})}, assigner.Request{Instance: "101"}},
		{"the log names this node's former machine", []change{stays, otherMachine}, assigner.Request{Instance: "109"}},
		{"this machine has joined again under a new ID", []change{rejoined}, assigner.Request{Instance: "101"}},
		{
			"the cloud has accepted an order for this node",
			[]change{stays, logged(fsm.Order{To: "lb1", Accepted: readyAt})},
			assigner.Request{Instance: "101", Recorded: true},
		},
		{"the hints disagree", []change{stays, hinted}, assigner.Request{Instance: "101", Recorded: true, Suspect: true}},
		{
			"keepalived has the address",
			[]change{stays, keepalived},
			assigner.Request{Instance: "101", Recorded: true, Suspect: true, RecordedHolder: keepalivedName},
		},
		{
			"keepalived has dropped it",
			[]change{stays, keepalived, vacant},
			assigner.Request{Instance: "101", Recorded: true, Suspect: true},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			facts := newClaimFacts()
			for _, apply := range row.changes {
				apply(&facts)
			}
			want := row.want
			want.IP, want.Epoch, want.Before = testIP, 7, facts.memory
			if got := buildRequest(facts); !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
}
