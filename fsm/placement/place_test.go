package placement

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// start is the fixed time at which each scenario begins, and at which the random Views are evaluated.
var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// TestMain sets the number of random inputs per property test, which the flag -rapid.checks can still override. rapid's default of
// 100 would miss rare combinations.
func TestMain(m *testing.M) {
	randomChecks := "500"
	if testutil.Runs(testutil.Gate) {
		randomChecks = "3000"
	}
	if err := flag.Set("rapid.checks", randomChecks); err != nil {
		panic(err)
	}
	m.Run()
}

// oneOf returns a generator that picks one of up to 16 options, all about equally often. rapid.SampledFrom favors the first and
// the last option, which would leave most Views without an eligible member.
func oneOf[T any](options ...T) *rapid.Generator[T] {
	return rapid.Custom(func(t *rapid.T) T {
		n := 0
		for range 4 {
			n *= 2
			if rapid.Bool().Draw(t, "bit") {
				n++
			}
		}
		return options[n%len(options)]
	})
}

// pastTimes generates times from start back to two hours earlier, most of them close to the limits of the short timers.
var pastTimes = rapid.Map(oneOf(0, 1, 4, 5, 9, 10, 60, 7200), func(s int) time.Time { return start.Add(-time.Duration(s) * time.Second) })

// mostlyTrue generates true about nine times out of ten.
var mostlyTrue = oneOf(true, true, true, true, true, true, true, true, false)

// priorities generates only a few distinct priorities, so that ties are frequent.
var priorities = oneOf(1, 50, 100, 150, 254, 255)

// services generates a balancer's report on its HAProxy, with a random state for each backend in siteDemand.
var services = rapid.Custom(func(t *rapid.T) *fsm.Service {
	rarely := func(label string) bool { return !mostlyTrue.Draw(t, label) }
	service := &fsm.Service{
		SoftWeight: oneOf(-20, -20, -100, 0).Draw(t, "soft weight"), Dead: rarely("dead"), Overdue: rarely("overdue"),
		Stopped: rarely("stopped"),
	}
	for _, usage := range siteDemand.Backends {
		state := oneOf(fsm.BackendWorks, fsm.BackendWorks, fsm.BackendWorks, fsm.BackendBroken, fsm.BackendBroken, fsm.BackendUnknown, fsm.BackendShut, fsm.BackendAbsent)
		service.Backends = append(service.Backends, fsm.Backend{Name: usage.Name, State: state.Draw(t, "state"), Missed: !rarely("idle"), Backup: rarely("backup")})
	}
	return service
})

var siteDemand = fsm.Demand{Backends: []fsm.Usage{{Name: "web", Size: 900}, {Name: "api", Size: 100}, {Name: "tool", Size: 90}}}

// viewsWithBackends generates Views in which every health report includes backends, and every effective priority equals the
// configured priority.
var viewsWithBackends = rapid.Custom(func(t *rapid.T) View {
	view := views.Draw(t, "view")
	view.Demand = siteDemand
	for _, candidate := range view.Members {
		if candidate.Report != nil {
			candidate.Report.Service = services.Draw(t, "service")
			candidate.Report.Priority = candidate.Member.Priority
		}
	}
	return view
})

// anyViews generates Views both with and without reports on backends.
var anyViews = rapid.OneOf(views, viewsWithBackends)

func drawCandidates(t *rapid.T) []Candidate {
	ids := rapid.Permutation([]int{1, 2, 3, 4, 5}).Draw(t, "ids")[:oneOf(1, 2, 3, 4, 5).Draw(t, "members")]
	var members []Candidate
	for _, id := range ids {
		candidate := Candidate{
			Member: fsm.Member{
				ID: fmt.Sprintf("lb%d", id), Address: fmt.Sprintf("10.0.0.%d:7400", id%3),
				Role: fsm.RoleBalancer, Priority: priorities.Draw(t, "base"), Preempt: rapid.Bool().Draw(t, "preempt"),
				PreemptDelay: oneOf(0, 10*time.Second).Draw(t, "delay"),
			},
			Voter: mostlyTrue.Draw(t, "voter"), Reachable: mostlyTrue.Draw(t, "reachable"), CaughtUp: mostlyTrue.Draw(t, "caught up"),
			Drained: !mostlyTrue.Draw(t, "in service"), eligibilitySince: pastTimes.Draw(t, "since"),
			Faults: slices.Repeat([]time.Time{start}, oneOf(0, 0, 0, 0, 0, 1, 2, 3).Draw(t, "faults")),
		}
		if !mostlyTrue.Draw(t, "balancer") {
			candidate.Member.Role = fsm.RoleWitness
		}
		if mostlyTrue.Draw(t, "reports") {
			candidate.Report = &fsm.Report{
				Health:     oneOf(fsm.HealthOK, fsm.HealthOK, fsm.HealthOK, fsm.HealthDegraded, fsm.HealthDegraded, fsm.HealthFault, fsm.HealthUnknown, "new").Draw(t, "health"),
				Priority:   priorities.Draw(t, "priority"),
				State:      oneOf(fsm.Running, fsm.Running, fsm.Running, fsm.Running, fsm.Running, fsm.Restarting, fsm.Stopping, "new").Draw(t, "state"),
				ClaimFault: oneOf("", "", "", "", "", "", "token").Draw(t, "claim fault"), CanHold: rapid.Bool().Draw(t, "can hold"),
				Checks: []fsm.Check{{Name: "haproxy", NoServer: !mostlyTrue.Draw(t, "servers")}},
			}
		}
		members = append(members, candidate)
	}
	return members
}

var views = rapid.Custom(func(t *rapid.T) View {
	view := View{
		Members: drawCandidates(t), Since: start.Add(-oneOf(0, 500*time.Millisecond, time.Second, time.Hour, time.Hour).Draw(t, "looks for")),
		Spread: rapid.Bool().Draw(t, "spread"), MaxPerInstance: oneOf(0, 0, 1, 2).Draw(t, "most"), Paused: !mostlyTrue.Draw(t, "unpaused"),
	}
	var ids []string
	for _, candidate := range view.Members {
		ids = append(ids, candidate.Member.ID)
	}
	for i := range oneOf(1, 1, 2, 3).Draw(t, "addresses") {
		addr := Address{
			IP: floatingIP(i), Holder: oneOf(append(ids, "gone", "")...).Draw(t, "holder"), Moving: !mostlyTrue.Draw(t, "at rest"),
			From: oneOf(append(ids, "", "", "")...).Draw(t, "from"), Ordered: oneOf(append(ids, "", "", "")...).Draw(t, "ordered"),
			Away: !mostlyTrue.Draw(t, "there"), Flaps: slices.Repeat([]time.Time{pastTimes.Draw(t, "last move")}, oneOf(0, 0, 1, 7, 8, 9).Draw(t, "moves")),
		}
		if addr.Moving {
			addr.Ordered = ""
		} else {
			addr.From = ""
		}
		if !mostlyTrue.Draw(t, "not pinned") {
			addr.Pinned = oneOf(ids...).Draw(t, "pinned")
		}
		if !mostlyTrue.Draw(t, "welcome") {
			addr.Refused = refusedFor(oneOf(ids...).Draw(t, "refused"))
		}
		view.Addresses = append(view.Addresses, addr)
	}
	return view
})

// mayHold is an independent implementation of Eligible, so that the properties do not rely on the code under test.
func mayHold(candidate Candidate) bool {
	return candidate.Member.Role == fsm.RoleBalancer && !candidate.Drained && candidate.Voter && candidate.Reachable && candidate.CaughtUp && candidate.Report != nil &&
		(candidate.Report.Health == fsm.HealthOK || candidate.Report.Health == fsm.HealthDegraded) &&
		candidate.Report.State != fsm.Stopping && (candidate.Report.ClaimFault == "" || candidate.Report.CanHold)
}

// placedAddress bundles one address, the Placement decided for it and the View that it belongs to. It is the input of each
// invariant that the property tests check.
type placedAddress struct {
	View
	Address
	Placement
	isPrimary  bool
	holder, to Candidate
	// holderMayKeep is true if no failover is needed. The holder must be eligible. If the address has left it and the cloud
	// refuses to assign it back, there must also be no other eligible member.
	holderMayKeep bool
	others        []Candidate
	placed        []Placement
}

func placeAll(view View) []placedAddress {
	find := func(id string) Candidate {
		for _, candidate := range view.Members {
			if candidate.Member.ID == id {
				return candidate
			}
		}
		return Candidate{}
	}
	var out []placedAddress
	placed := place(newPlacer(view, start))
	for i, p := range placed {
		d := placedAddress{View: view, Address: view.Addresses[i], Placement: p, isPrimary: i == 0, placed: placed}
		d.holder, d.to = find(d.Holder), find(p.Member)
		for _, candidate := range view.Members {
			if mayHold(candidate) && candidate.Member.ID != d.Holder {
				d.others = append(d.others, candidate)
			}
		}
		d.holderMayKeep = mayHold(d.holder) && (!d.Away || d.Refused[d.Holder].IsZero() || len(d.others) == 0)
		out = append(out, d)
	}
	return out
}

func (d placedAddress) moves() bool { return d.Member != d.Holder }

// drawbacks returns a score that is higher the worse candidate would be as the new holder. The cloud's refusal to assign it the
// address weighs most, then having no working server, then damping.
func (d placedAddress) drawbacks(candidate Candidate) int {
	return 4*boolToInt(!d.Refused[candidate.Member.ID].IsZero()) + 2*boolToInt(candidate.Report.HasNoServer()) + boolToInt(len(candidate.Faults) >= 2)
}

// isLastChoice reports whether candidate is refused by the cloud, has no working server or is damped. Such a member should get
// the address only if no member without these drawbacks can.
func (d placedAddress) isLastChoice(candidate Candidate) bool { return d.drawbacks(candidate) > 0 }

func refusedFor(ids ...string) map[string]time.Time {
	refused := map[string]time.Time{}
	for _, id := range ids {
		refused[id] = start.Add(fsm.RefusedFor)
	}
	return refused
}

// isIndependent reports whether the placement of this address is unaffected by the other addresses.
func (d placedAddress) isIndependent() bool { return d.isPrimary && !d.Spread && d.MaxPerInstance == 0 }

// isPastInitialWaits reports whether two short waits are over: a new leader's wait for the first health checks, and the grace
// period of a holder whose daemon is stopping.
func (d placedAddress) isPastInitialWaits() bool {
	report := d.holder.Report
	stopping := report != nil && report.State == fsm.Stopping && report.Health != fsm.HealthFault && d.holder.eligibilitySince.Add(stopDelay).After(start)
	return !d.Since.Add(firstChecksTimeout).After(start) && !stopping
}

// properties contains the invariants, keyed by their description, that must hold for every address of every random View.
var properties = map[string]func(d placedAddress) bool{
	"an address goes only to a member that may have it": func(d placedAddress) bool {
		return !d.moves() || mayHold(d.to)
	},
	"paused: nothing moves, and nothing is written": func(d placedAddress) bool {
		return !d.Paused || (!d.moves() && d.Leave)
	},
	"nothing is written while paused, or if no eligible member can have the address": func(d placedAddress) bool {
		return d.Leave == (d.Paused || (!d.moves() && !d.holderMayKeep))
	},
	"a holder that is not eligible loses the address to an eligible member, at once or after a wait": func(d placedAddress) bool {
		return d.holderMayKeep || d.Paused || len(d.others) == 0 || d.MaxPerInstance > 0 || d.moves() || d.Next.After(start)
	},
	"only a balancer in FAULT or one that has just started is waited for": func(d placedAddress) bool {
		return d.holderMayKeep || d.moves() || !d.Next.After(start) || !d.isPastInitialWaits() || (d.holder.Report.Health == fsm.HealthFault && d.holder.Reachable && !d.holder.Drained)
	},
	"without an eligible member the address stays, and the reason says so": func(d placedAddress) bool {
		return d.holderMayKeep || d.Paused || len(d.others) > 0 || !d.isPastInitialWaits() || (!d.moves() && d.Reason.Code == fsm.ReasonNoneEligible)
	},
	"only a fault ends a move that is not confirmed yet": func(d placedAddress) bool {
		return !d.isIndependent() || !d.Moving || !d.holderMayKeep || !d.moves()
	},
	"a member of equal priority does not preempt an eligible holder": func(d placedAddress) bool {
		return !d.isIndependent() || !d.holderMayKeep || !d.moves() || d.to.Report.Priority > d.holder.Report.Priority
	},
	"a member that is damped, has no server or is refused by the cloud does not preempt an eligible holder": func(d placedAddress) bool {
		return (!d.isPrimary && !d.Spread) || !d.holderMayKeep || !d.moves() || !d.isLastChoice(d.to)
	},
	"only a member that may preempt takes over from a healthy holder": func(d placedAddress) bool {
		if !d.isIndependent() || !d.holderMayKeep || !d.moves() || d.holder.Report.Health != fsm.HealthOK {
			return true
		}
		m := d.to.Member
		return d.Pinned != d.Holder && (m.Priority == fsm.OwnerPriority || (m.Preempt && (!d.to.eligibilitySince.Add(m.PreemptDelay).After(start) || d.Ordered == m.ID)))
	},
	"a degraded holder is preempted at once by a member of higher priority that has lost less": func(d placedAddress) bool {
		if !d.isIndependent() || !d.holderMayKeep || d.Paused || d.Moving || d.holder.Report.Health != fsm.HealthDegraded {
			return true
		}
		return d.moves() || !slices.ContainsFunc(d.others, func(candidate Candidate) bool {
			return candidate.Report.Priority > d.holder.Report.Priority && lostPriority(candidate) < lostPriority(d.holder) && !d.isLastChoice(candidate)
		})
	},
	"the best member takes over from a failed holder": func(d placedAddress) bool {
		if !d.isIndependent() || d.holderMayKeep || !d.moves() {
			return true
		}
		return !slices.ContainsFunc(d.others, func(candidate Candidate) bool {
			return cmp.Or(d.drawbacks(d.to)-d.drawbacks(candidate), compareRank(candidate, d.to)) > 0
		})
	},
	"unless spread, all addresses are at the member of the first one, if they can be": func(d placedAddress) bool {
		if d.isPrimary || d.Spread || d.Paused || d.MaxPerInstance > 0 || d.placed[0].Leave {
			return true
		}
		// If the cloud has refused to assign the first floating IP to some member, it is uncertain where that IP will end up. The
		// other IPs, which follow it, may stay where they are until it has arrived.
		if was := d.Addresses[0]; len(was.Refused) > 0 && !d.moves() {
			return true
		}
		return d.Member == d.placed[0].Member || !d.Refused[d.placed[0].Member].IsZero()
	},
	"no machine gets more addresses of a family than it can have, not even while others leave it": func(d placedAddress) bool {
		n := 0
		for i, addr := range d.Addresses {
			if addr.IP != d.Address.IP && (addr.Holder == d.Member || addr.From == d.Member || d.placed[i].Member == d.Member) {
				n++
			}
		}
		return !d.moves() || d.MaxPerInstance == 0 || n < d.MaxPerInstance
	},
}

func lostPriority(candidate Candidate) int {
	return candidate.Member.Priority - candidate.Report.Priority
}

func TestPlaceProperties(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		for range 4 {
			for _, d := range placeAll(views.Draw(t, "view")) {
				for name, holds := range properties {
					if !holds(d) {
						t.Fatalf("not true: %s; %s belongs to %q (leave %v): %v", name, d.Address.IP, d.Member, d.Leave, d.Reason)
					}
				}
			}
		}
	})
}

// TestPlaceWithBackends checks two invariants for random states of the backends: an address moves only to an eligible member, and
// never from an eligible holder with a running HAProxy to a member with a dead HAProxy.
func TestPlaceWithBackends(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		for _, d := range placeAll(viewsWithBackends.Draw(t, "view")) {
			switch {
			case !d.moves():
			case !mayHold(d.to), d.Paused:
				t.Fatalf("%s moves to %s: %v", d.Address.IP, d.Member, d.Reason)
			case d.isIndependent() && d.holderMayKeep && d.to.reportedService().Dead && !d.holder.reportedService().Dead:
				t.Fatalf("%s moves to a dead HAProxy: %v", d.Address.IP, d.Reason)
			}
		}
	})
}

func TestPlaceIgnoresOrder(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		view := anyViews.Draw(t, "view")
		want := place(newPlacer(view, start))
		view.Members = rapid.Permutation(view.Members).Draw(t, "members")
		if got := place(newPlacer(view, start)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v\n%+v", got, want)
		}
	})
}

// TestPlaceIsStableUntilNext checks that Placement.Next is in the future, and that the mere passing of time moves no address
// before then.
func TestPlaceIsStableUntilNext(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		view := anyViews.Draw(t, "view")
		was := place(newPlacer(view, start))
		next := time.Time{}
		for _, p := range was {
			next = fsm.Earliest(next, p.Next)
		}
		later := next.Add(-1)
		if next.IsZero() {
			later = start.Add(24 * time.Hour)
		} else if !next.After(start) {
			t.Fatalf("asked again at %v, now is %v", next, start)
		}
		for i, p := range place(newPlacer(view, later)) {
			if was[i].Member == view.Addresses[i].Holder && (p.Member != was[i].Member || p.Leave != was[i].Leave) {
				t.Fatalf("at %v: %+v\nwas %+v, without a date", later, p, was[i])
			}
		}
	})
}

// TestMovesEnd checks that applying the placements repeatedly leads to a stable state, whatever the priorities. With `spread`, no
// healthy balancer that may preempt is then left without an address while another balancer has two.
func TestMovesEnd(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		view := anyViews.Draw(t, "view")
		for i := range view.Addresses {
			view.Addresses[i].Moving, view.Addresses[i].Away, view.Addresses[i].Pinned, view.Addresses[i].Refused, view.Addresses[i].From = false, false, "", nil, ""
		}
		now := start.Add(time.Hour)
		for range 20 {
			moved := false
			for i, p := range place(newPlacer(view, now)) {
				moved = moved || p.Member != view.Addresses[i].Holder
				view.Addresses[i].Holder = p.Member
			}
			if moved {
				continue
			}
			if view.Spread && !view.Paused && view.MaxPerInstance == 0 && view.Demand.Backends == nil {
				checkBalanced(t, view)
			}
			return
		}
		t.Fatal("the addresses go round in circles")
	})
}

func checkBalanced(t *rapid.T, view View) {
	has := map[string]int{}
	for _, addr := range view.Addresses {
		has[addr.Holder]++
	}
	for _, idle := range view.Members {
		for _, busy := range view.Members {
			if mayHold(idle) && mayHold(busy) && idle.Member.Preempt && !idle.Damped() && !idle.Report.HasNoServer() && has[idle.Member.ID] == 0 && has[busy.Member.ID] > 1 {
				t.Fatalf("%s has %d addresses, %s none", busy.Member.ID, has[busy.Member.ID], idle.Member.ID)
			}
		}
	}
}

func healthyMember(id string, priority int) Candidate {
	return Candidate{
		Member: fsm.Member{ID: id, Role: fsm.RoleBalancer, Priority: priority, Preempt: true},
		Report: &fsm.Report{Health: fsm.HealthOK, Priority: priority},
		Voter:  true, Reachable: true, CaughtUp: true,
	}
}

// TestPlaceBesideAMove checks where the second of two floating IPs is placed while the first is about to move.
func TestPlaceBesideAMove(t *testing.T) {
	lb1, lb2, late := healthyMember("lb1", 50), healthyMember("lb2", 100), healthyMember("lb3", 150)
	lb1.eligibilitySince, lb2.eligibilitySince, late.eligibilitySince = start.Add(-time.Hour), start.Add(-time.Hour), start
	late.Member.PreemptDelay = 10 * time.Second
	for name, tc := range map[string]struct {
		view View
		want Placement
	}{
		"lb3 may soon take both": {
			View{Members: []Candidate{lb1, lb2, late}, Addresses: []Address{{Holder: "lb1"}, {Holder: "lb2"}}},
			Placement{Member: "lb2", Next: start.Add(10 * time.Second)},
		},
		"the cloud refuses both at lb2": {
			View{Members: []Candidate{lb1, lb2}, Addresses: []Address{
				{Refused: refusedFor("lb2")}, {Holder: "lb2", Refused: refusedFor("lb2"), Away: true},
			}},
			Placement{Member: "lb1"},
		},
		"the first one has not left lb1 yet": {
			View{Members: []Candidate{lb1, lb2}, Addresses: []Address{{Holder: "lb1"}, {}}, MaxPerInstance: 1},
			Placement{Leave: true},
		},
	} {
		for i := range tc.view.Addresses {
			tc.view.Addresses[i].IP = floatingIP(i)
		}
		got := place(newPlacer(tc.view, start))[1]
		if got.Member != tc.want.Member || got.Leave != tc.want.Leave || !got.Next.Equal(tc.want.Next) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestLeaders(t *testing.T) {
	member := func(id string, priority int, change func(*Candidate)) Candidate {
		candidate := healthyMember(id, priority)
		if change != nil {
			change(&candidate)
		}
		return candidate
	}
	all := []Candidate{
		member("lb1", 150, func(candidate *Candidate) { candidate.Report.ClaimFault, candidate.Report.CanHold = "token", true }),
		member("lb2", 100, nil),
		member("lb3", 50, nil),
		member("lb4", 254, func(candidate *Candidate) { candidate.Report.Health = fsm.HealthFault }),
		member("lb5", 254, func(candidate *Candidate) { candidate.Member.Role = fsm.RoleWitness }),
		member("lb6", 90, func(candidate *Candidate) { candidate.Faults = []time.Time{start, start} }),
		member("lb7", 254, func(candidate *Candidate) { candidate.Reachable = false }),
		member("lb8", 254, func(candidate *Candidate) { candidate.Report.State = fsm.Leaving }),
		member("lb9", 254, func(candidate *Candidate) { candidate.CaughtUp = false }),
	}
	if before := slices.Clone(all); len(Leaders(all, "")) == 0 || !reflect.DeepEqual(all, before) {
		t.Fatalf("the members have changed: %+v", all)
	}
	for holder, want := range map[string][]string{
		"lb3": {"lb3", "lb2", "lb6", "lb4", "lb1", "lb5"},
		// lb1 cannot move addresses through the cloud's API, so it is not the preferred Raft leader even when it is the holder.
		"lb1": {"lb2", "lb3", "lb6", "lb4", "lb1", "lb5"},
		"":    {"lb2", "lb3", "lb6", "lb4", "lb1", "lb5"},
	} {
		rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		var got []string
		for _, candidate := range Leaders(all, holder) {
			got = append(got, candidate.Member.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q has the address: %v, want %v", holder, got, want)
		}
	}
}

func floatingIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, byte(10 + i)}) }

// TestFirstHangDoesNotWaitForABackendThatIsNotListedYet covers a backend that clients began to use after the standby's last
// report, so that the report omits it. The standby must not be assumed to lack that backend, because that would delay the
// failover from a holder whose HAProxy hangs.
func TestFirstHangDoesNotWaitForABackendThatIsNotListedYet(t *testing.T) {
	p := newPlacer(View{Demand: fsm.Demand{Backends: []fsm.Usage{{Name: "web"}}}}, time.Now())
	with := func(s fsm.Service) Candidate { return Candidate{Report: &fsm.Report{Service: &s}} }
	holder := with(fsm.Service{Backends: []fsm.Backend{{Name: "web", State: fsm.BackendWorks}}})
	broken := with(fsm.Service{Backends: []fsm.Backend{{Name: "web", State: fsm.BackendBroken}}})
	delaysFailover := func(standby Candidate) bool { return p.listBackendConcerns(holder, standby).worstLoss() >= losesSome }
	if delaysFailover(with(fsm.Service{})) || !delaysFailover(broken) || !delaysFailover(with(fsm.Service{Overdue: true})) {
		t.Error("only a standby that lists a fault, or lists nothing in time, is known to lack a backend")
	}
}

// TestSimPlace runs three of the property tests on 50,000 random inputs each, so that rare combinations occur.
func TestSimPlace(t *testing.T) {
	testutil.VerySlow(t)
	for name, value := range map[string]string{"rapid.checks": "50000", "rapid.seed": cmp.Or(os.Getenv("BUOY_SEED"), "1")} {
		f := flag.Lookup(name)
		before := f.Value.String()
		if err := f.Value.Set(value); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Value.Set(before) })
	}
	t.Run("Properties", TestPlaceProperties)
	t.Run("IsStableUntilNext", TestPlaceIsStableUntilNext)
	t.Run("MovesEnd", TestMovesEnd)
}
