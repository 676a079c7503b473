package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

// start is the time of the entries in these tests.
var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func oneOf[T any](options ...T) *rapid.Generator[T] { return rapid.SampledFrom(options) }

func addr(i int) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, byte(10 + i)}) }

// entry is one log entry.
type entry struct {
	c    Command
	term uint64
}

func (f *FSM) applyEntry(t rapid.TB, e entry) Applied {
	t.Helper()
	b, err := e.c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return f.Apply(&raft.Log{Term: e.term, Data: b}).(Applied)
}

// commands draws Commands about a few members, so that they affect one another.
var commands = rapid.Custom(func(t *rapid.T) Command {
	id := func() string { return oneOf("a", "b", "c").Draw(t, "id") }
	n := func() uint64 { return rapid.Uint64Range(0, 3).Draw(t, "n") }
	at := start.Add(time.Duration(rapid.Int64().Draw(t, "ns")))
	ticket := &Ticket{Epoch: n(), Node: id(), Seq: n(), Life: time.Second}
	kinds := []Command{
		{Found: &Found{ClusterID: id()}},
		{Member: &Member{ID: id(), Name: rapid.String().Draw(t, "name"), Priority: int(n())}},
		{Report: &Report{Member: id(), Boot: id(), Seq: n(), Health: HealthOK, Checks: []Check{{Name: id(), Since: at}}}},
		{Ticket: ticket},
		{Release: ticket},
		{Claim: &Holding{IP: addr(int(n())), Holder: id(), Since: at}},
		{Handover: &Handover{From: id(), To: id(), Requested: rapid.Bool().Draw(t, "requested"), Term: n()}},
		{Refusal: &Refusal{IP: addr(int(n())), Member: id(), Until: at}},
		{Transition: &Transition{At: at, IP: addr(0), To: id(), Stages: Stages{Claim: time.Duration(n())}}},
		{Leads: &Leads{Member: id()}},
		{Pause: &Pause{Since: at, By: id()}},
		{Resume: &Resume{}},
		{Drain: &Drain{Member: id(), Since: at, Until: oneOf(time.Time{}, start).Draw(t, "until")}},
		{Absence: &Absence{Member: id(), Time: oneOf(0, time.Hour).Draw(t, "absence")}},
		{Undrain: &Undrain{Member: id(), Until: oneOf(time.Time{}, start).Draw(t, "until")}},
	}
	return oneOf(kinds...).Draw(t, "command")
})

// histories draws logs whose terms never decrease.
var histories = rapid.Custom(func(t *rapid.T) []entry {
	var log []entry
	term := uint64(0)
	for _, c := range rapid.SliceOf(commands).Draw(t, "log") {
		term += rapid.Uint64Range(0, 1).Draw(t, "new term")
		log = append(log, entry{c, term})
	}
	return log
})

// TestEveryCommandCanBeEncoded: the generator above may lack one.
func TestEveryCommandCanBeEncoded(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Command]()) {
		var c Command
		reflect.ValueOf(&c).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		b, err := c.Encode()
		if err != nil {
			t.Errorf("%s: %v", field.Name, err)
			continue
		}
		if got, err := DecodeCommand(b); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%s: %s was read as %+v, %v", field.Name, b, got, err)
		}
	}
}

func TestCommandRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := commands.Draw(t, "command")
		b, err := want.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodeCommand(b)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v, %v, want %+v", b, got, err, want)
		}
	})
}

// TestSameLogSameState: the same log gives the same State, with or without a snapshot on the way. Later
// entries do not change a State that was returned earlier.
func TestSameLogSameState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := histories.Draw(t, "log")
		cut := rapid.IntRange(0, len(log)).Draw(t, "snapshot after")
		straight, other := New(), New()
		for i, e := range log {
			if i == cut {
				other = restored(t, other)
			}
			before := straight.State()
			was := asJSON(t, before)
			if a, b := straight.applyEntry(t, e), other.applyEntry(t, e); a != b {
				t.Fatalf("entry %d: %+v and %+v", i, a, b)
			}
			if is := asJSON(t, before); is != was {
				t.Fatalf("entry %d changed a State handed out before:\n%s\n%s", i, was, is)
			}
		}
		if a, b := straight.State(), other.State(); !reflect.DeepEqual(a, b) {
			t.Fatalf("%+v\n%+v", a, b)
		}
	})
}

func TestApply(t *testing.T) {
	f := New()
	ticket := Ticket{Epoch: 4, Node: "a", Seq: 1, Life: time.Second}
	later := start.Add(time.Hour)
	// One log, with the result of each entry and one value of the State after it.
	for i, c := range []struct {
		entry
		want Applied
		says func(s State) any
		that any
	}{
		{entry{Command{Found: &Found{"x"}}, 4}, Applied{}, func(s State) any { return s.ClusterID }, "x"},
		{entry{Command{Found: &Found{"y"}}, 4}, appliedWithWarning("this is cluster x already, not y"), func(s State) any { return s.ClusterID }, "x"},
		{entry{Command{Report: &Report{Member: "a"}}, 4}, appliedWithWarning(`a report of "a", which is no member`), func(s State) any { return len(s.Reports) }, 0},
		{entry{Command{Member: &Member{ID: "a", Name: "old"}}, 4}, Applied{}, func(s State) any { return s.Members["a"].Name }, "old"},
		{entry{Command{Member: &Member{ID: "a", Name: "new"}}, 4}, Applied{}, func(s State) any { return s.Members["a"].Name }, "new"},
		{entry{Command{Member: &Member{Name: "b"}}, 4}, appliedWithWarning(`a member without an ID (name "b")`), func(s State) any { return len(s.Members) }, 1},
		{entry{Command{Report: &Report{Member: "a", Boot: "1", Seq: 5, Priority: 5}}, 4}, Applied{}, func(s State) any { return s.Reports["a"].Priority }, 5},
		{entry{Command{Report: &Report{Member: "a", Boot: "1", Seq: 5, Priority: 6}}, 4}, Applied{}, func(s State) any { return s.Reports["a"].Priority }, 5},
		{entry{Command{Report: &Report{Member: "a", Boot: "1", Seq: 6, Priority: 7}}, 4}, Applied{}, func(s State) any { return s.Reports["a"].Priority }, 7},
		{entry{Command{Report: &Report{Member: "a", Boot: "2", Seq: 1, Priority: 8}}, 4}, Applied{}, func(s State) any { return s.Reports["a"].Priority }, 8},
		// A ticket that was queued across a change of leader is void, and so is a repeated one.
		{entry{Command{Ticket: &ticket}, 5}, Applied{Void: true}, func(s State) any { return s.Ticket }, Ticket{}},
		{entry{Command{Ticket: &ticket}, 4}, Applied{}, func(s State) any { return s.Ticket }, ticket},
		{entry{Command{Ticket: &ticket}, 4}, Applied{Void: true}, func(s State) any { return s.Ticket }, ticket},
		// A release is of one ticket.
		{entry{Command{Release: &Ticket{Epoch: 4, Node: "b", Seq: 1}}, 4}, Applied{}, func(s State) any { return s.Ticket.Released }, false},
		{entry{Command{Release: &Ticket{Epoch: 4, Node: "a", Seq: 2}}, 4}, Applied{}, func(s State) any { return s.Ticket.Released }, false},
		{entry{Command{Release: &Ticket{Epoch: 3, Node: "a", Seq: 1}}, 4}, Applied{}, func(s State) any { return s.Ticket.Released }, false},
		{entry{Command{Release: &ticket}, 4}, Applied{}, func(s State) any { return s.Ticket.Released }, true},
		{entry{Command{Ticket: &Ticket{Epoch: 4, Node: "a", Seq: 2, Released: true}}, 4}, Applied{}, func(s State) any { return s.Ticket.Released }, false},
		{entry{Command{Ticket: &Ticket{Epoch: 5, Node: "b", Seq: 1}}, 5}, Applied{}, func(s State) any { return s.Ticket.Node }, "b"},
		{entry{Command{Claim: &Holding{IP: addr(0), Holder: "a"}}, 5}, Applied{}, func(s State) any { return s.Claims[addr(0)].Holder }, "a"},
		{entry{Command{Claim: &Holding{Holder: "a"}}, 5}, appliedWithWarning(`a claim by "a" without a floating IP`), func(s State) any { return len(s.Claims) }, 1},
		// An operator's pin lasts until another handover or another leader.
		{entry{Command{Handover: &Handover{To: "b", Requested: true}}, 5}, Applied{}, func(s State) any { return s.Pinned }, "b"},
		{entry{Command{Leads: &Leads{"b"}}, 5}, Applied{}, func(s State) any { return s.Pinned }, "b"},
		{entry{Command{Leads: &Leads{"a"}}, 5}, Applied{}, func(s State) any { return s.Pinned }, ""},
		{entry{Command{Handover: &Handover{To: "b", Requested: true}}, 5}, Applied{}, func(s State) any { return s.Pinned }, "b"},
		{entry{Command{Handover: &Handover{To: "a"}}, 5}, Applied{}, func(s State) any { return s.Pinned + s.Handover.To }, "a"},
		// A new drain replaces the old one, and the end of an expired drain does not end the new one.
		{entry{Command{Drain: &Drain{Member: "b"}}, 5}, appliedWithWarning(`a drain of "b", which is no member`), func(s State) any { return len(s.Drains) }, 0},
		{entry{Command{Drain: &Drain{Member: "a", Until: start}}, 5}, Applied{}, func(s State) any { return s.Drains["a"].Until }, start},
		{entry{Command{Drain: &Drain{Member: "a", Until: later}}, 5}, Applied{}, func(s State) any { return s.Drains["a"].Until }, later},
		{entry{Command{Undrain: &Undrain{Member: "a", Until: start}}, 5}, Applied{}, func(s State) any { return len(s.Drains) }, 1},
		{entry{Command{Undrain: &Undrain{Member: "a", Until: later}}, 5}, Applied{}, func(s State) any { return len(s.Drains) }, 0},
		{entry{Command{Drain: &Drain{Member: "a"}}, 5}, Applied{}, func(s State) any { return s.Drains["a"].Until }, time.Time{}},
		{entry{Command{Undrain: &Undrain{Member: "a", Until: later}}, 5}, Applied{}, func(s State) any { return len(s.Drains) }, 1},
		{entry{Command{Undrain: &Undrain{Member: "a"}}, 5}, Applied{}, func(s State) any { return len(s.Drains) }, 0},
		{entry{Command{Undrain: &Undrain{Member: "a"}}, 5}, Applied{}, func(s State) any { return len(s.Drains) }, 0}, // again
		{entry{Command{Absence: &Absence{Member: "a", Time: time.Hour}}, 5}, Applied{}, func(s State) any { return s.Absences["a"] }, time.Hour},
		{entry{Command{Absence: &Absence{Member: "a"}}, 5}, Applied{}, func(s State) any { return len(s.Absences) }, 0},
		{entry{Command{Absence: &Absence{Member: "b", Time: time.Hour}}, 5}, Applied{}, func(s State) any { return len(s.Absences) }, 0},
		{entry{Command{Pause: &Pause{Since: start, By: "a"}}, 5}, Applied{}, func(s State) any { return *s.Paused }, Pause{start, "a"}},
		{entry{Command{Pause: &Pause{Since: later, By: "b"}}, 5}, Applied{}, func(s State) any { return *s.Paused }, Pause{start, "a"}}, // the first counts
		{entry{Command{Resume: &Resume{}}, 5}, Applied{}, func(s State) any { return s.Paused == nil }, true},
		{entry{Command{Resume: &Resume{}}, 5}, Applied{}, func(s State) any { return s.Paused == nil }, true}, // again
	} {
		got := f.applyEntry(t, c.entry)
		if got != c.want || !reflect.DeepEqual(c.says(f.State()), c.that) {
			t.Errorf("entry %d: %+v, state says %v; want %+v, %v", i, got, c.says(f.State()), c.want, c.that)
		}
	}
}

func TestHistoryIsLimitedAndWithoutDuplicates(t *testing.T) {
	f := New()
	for i := range MaxTransitions + 7 {
		f.applyEntry(t, entry{Command{Transition: &Transition{Term: uint64(i)}}, 1})
	}
	f.applyEntry(t, entry{Command{Transition: &Transition{Term: MaxTransitions + 6}}, 1}) // proposed again
	got := f.State().Transitions
	if len(got) != MaxTransitions || got[0].Term != 7 || got[MaxTransitions-1].Term != MaxTransitions+6 {
		t.Errorf("%d transitions, terms %d to %d", len(got), got[0].Term, got[len(got)-1].Term)
	}
}

// TestMixedVersions: versions N-1 and N can share a cluster, because unknown commands are skipped with a
// warning.
func TestMixedVersions(t *testing.T) {
	f := New()
	f.applyEntry(t, entry{Command{Member: &Member{ID: "a"}}, 1})
	want := f.State()
	for _, data := range []string{
		`{"v":1,"banish":{"member":"a"}}`,
		`{"v":2,"report":["in","another","form"]}`,
		`{"v":2,"member":{"id":"b"}}`,
	} {
		if _, err := DecodeCommand([]byte(data)); !errors.Is(err, ErrNewer) {
			t.Errorf("%s: %v", data, err)
		}
		got := f.Apply(&raft.Log{Index: 7, Term: 1, Data: []byte(data)}).(Applied)
		if !strings.Contains(got.Warning, "entry 7 skipped") || !reflect.DeepEqual(f.State(), want) {
			t.Errorf("%s: %+v", data, got)
		}
	}
	known := `{"v":1,"member":{"id":"b","name":"lb2","zone":"new in N"}}`
	if got := f.Apply(&raft.Log{Term: 1, Data: []byte(known)}).(Applied); got != (Applied{}) || f.State().Members["b"].Name != "lb2" {
		t.Errorf("%s: %+v, %+v", known, got, f.State())
	}
}

func TestBadCommands(t *testing.T) {
	for _, data := range []string{
		``, `null`, `[]`, `{}`, `{"v":0,"leads":{"member":"a"}}`, `{"v":-1}`, `{"v":"1"}`, `{"v":1,"leads":3}`,
		`{"v":1,"leads":{"member":"a"}} trailing`, `{"v":1,"leads":{"member":"a"},"found":{"cluster_id":"x"}}`,
		`{"v":1,"leads":{"member":"` + strings.Repeat("a", MaxCommand) + `"}}`,
	} {
		_, err := DecodeCommand([]byte(data))
		if err == nil || errors.Is(err, ErrNewer) {
			t.Errorf("%.60s: %v", data, err)
		}
		if got := New().Apply(&raft.Log{Data: []byte(data)}).(Applied); got.Warning == "" {
			t.Errorf("%.60s: applied without a warning", data)
		}
	}
	for name, c := range map[string]Command{
		"empty":     {},
		"two":       {Found: &Found{}, Leads: &Leads{}},
		"too large": {Leads: &Leads{strings.Repeat("a", MaxCommand)}},
	} {
		if _, err := c.Encode(); err == nil {
			t.Errorf("%s: encoded", name)
		}
	}
}

func TestRestoreRefuses(t *testing.T) {
	f := New()
	f.applyEntry(t, entry{Command{Member: &Member{ID: "a"}}, 1})
	want := f.State()
	for name, in := range map[string]string{
		"nothing":       ``,
		"junk":          "\x00\x01",
		"no version":    `{"state":{}}`,
		"newer version": `{"v":2,"state":{}}`,
		"no state":      `{"v":1}`,
		"wrong type":    `{"v":1,"state":{"members":[]}}`,
		"bad address":   `{"v":1,"state":{"claims":{"here":{}}}}`,
		"cut off":       `{"v":1,"state":{"members":{"b"`,
	} {
		if err := f.Restore(reader(in)); err == nil || !reflect.DeepEqual(f.State(), want) {
			t.Errorf("%s: %v, %+v", name, err, f.State())
		}
	}
	if err := f.Restore(io.NopCloser(failingDisk{})); !errors.Is(err, errDisk) || !reflect.DeepEqual(f.State(), want) {
		t.Errorf("unreadable: %v", err)
	}
	// Missing maps are empty, not nil: the next entry writes into them.
	if err := f.Restore(reader(`{"v":1,"state":{}}`)); err != nil {
		t.Fatal(err)
	}
	f.applyEntry(t, entry{Command{Member: &Member{ID: "b"}}, 1})
	if got := f.State().Members; len(got) != 1 {
		t.Errorf("after an empty snapshot: %+v", got)
	}
}

// TestSnapshotBeforeDrain: a snapshot of the release without drains can be read, and without a drain this
// release writes the same bytes.
func TestSnapshotBeforeDrain(t *testing.T) {
	old, err := os.ReadFile("testdata/snapshot-before-drain.json")
	if err != nil {
		t.Fatal(err)
	}
	f := New()
	if err := f.Restore(reader(string(old))); err != nil {
		t.Fatal(err)
	}
	if got := persisted(t, f); got != string(old) {
		t.Errorf("written again:\n%s\nwas\n%s", got, old)
	}
	f.applyEntry(t, entry{Command{Drain: &Drain{Member: "lb1-a"}}, 5})
	if got := persisted(t, f); !strings.Contains(got, `"drains":{"lb1-a":{"member":"lb1-a","since":"0001-01-01T00:00:00Z"}}`) {
		t.Errorf("drained: %s", got)
	}
	f.applyEntry(t, entry{Command{Pause: &Pause{By: "lb1"}}, 5})
	if got := persisted(t, f); !strings.Contains(got, `"paused":{"since":"0001-01-01T00:00:00Z","by":"lb1"}`) {
		t.Errorf("paused: %s", got)
	}
}

func TestPersistCancelsOnError(t *testing.T) {
	s, err := New().Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sink := &sink{Writer: failingDisk{}}
	if err := s.Persist(sink); !errors.Is(err, errDisk) || !sink.cancelled || sink.closed {
		t.Errorf("%v, %+v", err, sink)
	}
}

func TestStateIsACopy(t *testing.T) {
	f := New()
	for _, c := range []Command{
		{Member: &Member{ID: "a"}},
		{Report: &Report{Member: "a", Checks: []Check{{Name: "haproxy"}}}},
		{Claim: &Holding{IP: addr(0)}},
		{Transition: &Transition{To: "a"}},
		{Drain: &Drain{Member: "a"}},
		{Pause: &Pause{By: "a"}},
	} {
		f.applyEntry(t, entry{c, 1})
	}
	want := asJSON(t, f.State())
	s := f.State().Clone()
	s.Reports["a"].Checks[0].Name = "mine"
	delete(s.Members, "a")
	delete(s.Reports, "a")
	delete(s.Claims, addr(0))
	delete(s.Drains, "a")
	s.Paused.By = "mine"
	if got := asJSON(t, f.State()); got != want {
		t.Errorf("changed from outside:\n%s\n%s", want, got)
	}
}

// TestCopiesShareTheHistory: a leader takes many copies a second, and each must stay as it was.
func TestCopiesShareTheHistory(t *testing.T) {
	f := New()
	for i := range 2 * MaxTransitions {
		before := f.State()
		want := asJSON(t, before)
		f.applyEntry(t, entry{Command{Transition: &Transition{To: "a", At: time.Unix(int64(i), 0)}}, 1})
		if got := asJSON(t, before); got != want {
			t.Fatalf("move %d has changed an earlier copy:\n%s\n%s", i, want, got)
		}
	}
	if a, b := f.State().Transitions, f.State().Transitions; len(a) != MaxTransitions || &a[0] != &b[0] {
		t.Errorf("%d moves, want %d that both copies share", len(a), MaxTransitions)
	}
}

// TestConcurrentUse runs readers, snapshots and Apply at the same time, for the race detector.
func TestConcurrentUse(t *testing.T) {
	f := New()
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := range 100 {
			f.applyEntry(t, entry{Command{Member: &Member{ID: fmt.Sprint(i % 3)}}, 1})
			f.applyEntry(t, entry{Command{Report: &Report{Member: fmt.Sprint(i % 3), Seq: uint64(i), Checks: []Check{{}}}}, 1})
		}
	})
	wg.Go(func() {
		for range 100 {
			for _, r := range f.State().Reports {
				r.Checks[0].Name = "mine"
			}
			restored(t, f)
		}
	})
	wg.Wait()
}

func FuzzDecodeCommand(f *testing.F) {
	f.Add([]byte(`{"v":1,"ticket":{"epoch":4,"node":"a","seq":1,"life":750000000}}`))
	f.Add([]byte(`{"v":1,"claim":{"ip":"2001:db8::10%eth0","since":"2026-01-02T03:04:05.6+23:59"}}`))
	f.Add([]byte(`{"V":1,"Report":{"member":"\ud800","checks":[{"weight":-253}]},"report":null}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		machine := New()
		machine.applyEntry(t, entry{Command{Member: &Member{ID: "a"}}, 1})
		machine.Apply(&raft.Log{Term: 4, Data: data})
		if a, b := asJSON(t, machine.State()), asJSON(t, restored(t, machine).State()); a != b {
			t.Fatalf("%s\nrestored %s", a, b)
		}
		c, err := DecodeCommand(data)
		if err != nil {
			return
		}
		b, err := c.Encode()
		if err != nil {
			return // escapes may make it longer than MaxCommand
		}
		again, err := DecodeCommand(b)
		if err != nil || asJSON(t, again) != asJSON(t, c) {
			t.Fatalf("%s\nagain %+v, %v", b, again, err)
		}
	})
}

func FuzzRestore(f *testing.F) {
	f.Add([]byte(`{"v":1,"state":{"members":{"a":{"id":"a"}},"claims":{"203.0.113.10":{}},"transitions":[{}]}}`))
	f.Add([]byte(`{"v":1,"state":{"reports":{"a":{"checks":null}},"claims":{"":{}}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		machine := New()
		if err := machine.Restore(reader(string(data))); err != nil {
			if !reflect.DeepEqual(machine.State(), New().State()) {
				t.Fatalf("%v, and yet %+v", err, machine.State())
			}
			return
		}
		if a, b := asJSON(t, machine.State()), asJSON(t, restored(t, machine).State()); a != b {
			t.Fatalf("%s\nrestored %s", a, b)
		}
		machine.applyEntry(t, entry{Command{Claim: &Holding{IP: addr(0)}}, 1})
	})
}

// restored returns a new FSM with f's snapshot.
func restored(t rapid.TB, f *FSM) *FSM {
	t.Helper()
	g := New()
	if err := g.Restore(reader(persisted(t, f))); err != nil {
		t.Fatal(err)
	}
	return g
}

// persisted returns f's snapshot as it is on disk.
func persisted(t rapid.TB, f *FSM) string {
	t.Helper()
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var disk bytes.Buffer
	to := &sink{Writer: &disk}
	if err := s.Persist(to); err != nil || !to.closed {
		t.Fatalf("persist: %v, %+v", err, to)
	}
	s.Release()
	return disk.String()
}

func asJSON(t rapid.TB, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func reader(s string) io.ReadCloser { return io.NopCloser(strings.NewReader(s)) }

// sink is a raft.SnapshotSink.
type sink struct {
	io.Writer
	closed, cancelled bool
}

func (s *sink) Close() error  { s.closed = true; return nil }
func (s *sink) Cancel() error { s.cancelled = true; return nil }
func (s *sink) ID() string    { return "test" }

var errDisk = errors.New("disk full")

// failingDisk fails every read and write.
type failingDisk struct{}

func (failingDisk) Write([]byte) (int, error) { return 0, errDisk }
func (failingDisk) Read([]byte) (int, error)  { return 0, errDisk }

// TestHistoryHasEachAcceptedOrder: the answer to an order may reach the log before or after the next order, and a leader may
// have died between the record of the move and the claim.
func TestHistoryHasEachAcceptedOrder(t *testing.T) {
	order := func(to string, after time.Duration) *Order {
		return &Order{IP: addr(0), To: to, At: start.Add(after), Code: ReasonFault, Term: 1}
	}
	first, second := order("b", 0), order("c", time.Second)
	accepted := *first
	accepted.Accepted = start.Add(time.Millisecond)
	ticket := func(seq uint64, o *Order) Ticket {
		return Ticket{Epoch: 1, Node: "a", Seq: seq, Life: time.Second, Order: o}
	}
	take1, release1, take2 := ticket(1, first), ticket(1, &accepted), ticket(2, second)
	move := accepted.ToTransition("b", start.Add(3*time.Millisecond))
	for name, log := range map[string][]Command{
		"logged": {{Ticket: &take1}, {Release: &release1}, {Transition: &move}, {Ticket: &take2}},
		"before": {{Ticket: &take1}, {Release: &release1}, {Ticket: &take2}},
		"after":  {{Ticket: &take1}, {Ticket: &take2}, {Release: &release1}},
	} {
		f := New()
		for i, c := range log {
			data, err := c.Encode()
			if err != nil {
				t.Fatal(err)
			}
			f.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Data: data})
		}
		s := f.State()
		if holder := s.Orders[addr(0)].To; len(s.Transitions) != 1 || s.Transitions[0].To != "b" || holder != "c" {
			t.Errorf("%s: history %+v, holder %s", name, s.Transitions, holder)
		}
	}
}

func TestCleanSeesEntriesAndSnapshots(t *testing.T) {
	stored := New()
	found := entry{Command{Found: &Found{ClusterID: "stored"}}, 1}
	stored.applyEntry(t, found)
	for name, load := range map[string]func(*FSM){
		"entry":    func(f *FSM) { f.applyEntry(t, found) },
		"snapshot": func(f *FSM) { _ = f.Restore(reader(persisted(t, stored))) },
	} {
		f := New()
		f.Clean = func(decoded any) {
			switch decoded := decoded.(type) {
			case *Command:
				decoded.Found.ClusterID = "clean"
			case *State:
				decoded.ClusterID = "clean"
			}
		}
		if load(f); f.ClusterID() != "clean" {
			t.Errorf("%s: got %q", name, f.ClusterID())
		}
	}
}
