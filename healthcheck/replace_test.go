package healthcheck

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func hard(int) Result { return Result{Cause: "gone", Output: "gone"} }

// asked returns how many runs have begun.
func (s *script) asked() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.runs)
}

// with returns spec with this name and Checker.
func with(spec Spec, name string, c Checker) Spec {
	spec.Name, spec.Checker = name, c
	return spec
}

// rest waits for d and until all goroutines are blocked.
func rest(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// running calls body in a synctest bubble with a Monitor that has run for a second.
func running(t *testing.T, specs []Spec, body func(m *Monitor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := NewMonitor(specs, nil)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		rest(time.Second)
		body(m)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func same(a, b []Status) bool { return slices.EqualFunc(a, b, Status.Equal) }

// watchFor returns the different verdicts within d, and when each began.
func watchFor(m *Monitor, d time.Duration) (verdicts [][]Status, at []time.Duration) {
	for begin := time.Now(); time.Since(begin) < d; time.Sleep(time.Millisecond) {
		synctest.Wait()
		if v := m.Statuses(); len(verdicts) == 0 || !same(v, verdicts[len(verdicts)-1]) {
			verdicts, at = append(verdicts, v), append(at, time.Since(begin))
		}
	}
	return verdicts, at
}

func TestReplacedCheckKeepsItsStatus(t *testing.T) {
	for name, answer := range map[string]func(int) Result{"healthy": good, "faulty": hard} {
		t.Run(name, func(t *testing.T) {
			old := &script{answer: answer}
			running(t, []Spec{with(fast, "web", old)}, func(m *Monitor) {
				before := m.Statuses()
				if before[0].OK != (name == "healthy") {
					t.Fatalf("before: %+v", before)
				}
				slow := fast
				slow.Interval, slow.InitFail = 10*time.Second, true
				m.Replace([]Spec{with(slow, "web", &script{answer: answer, takes: 100 * time.Millisecond})})
				if verdicts, _ := watchFor(m, 30*time.Second); len(verdicts) != 1 || !same(verdicts[0], before) {
					t.Errorf("was %+v, then %+v", before, verdicts)
				}
				if !old.closed {
					t.Error("the old check was not closed")
				}
			})
		})
	}
}

func TestReplacedCheckCanFail(t *testing.T) {
	running(t, []Spec{with(fast, "web", &script{answer: good})}, func(m *Monitor) {
		m.Replace([]Spec{with(fast, "web", &script{answer: hard})})
		verdicts, at := watchFor(m, time.Second)
		if len(verdicts) != 2 || !verdicts[0][0].OK || !verdicts[1][0].Fault || at[1] != fast.Interval {
			t.Errorf("%+v at %v, want a fault at the second run", verdicts, at)
		}
	})
}

func TestNewWeightCountsAtOnce(t *testing.T) {
	spec := fast
	spec.Weight = -20
	running(t, []Spec{with(spec, "web", &script{answer: hard})}, func(m *Monitor) {
		spec.Weight = -50
		m.Replace([]Spec{with(spec, "web", &script{answer: hard})})
		if c := m.Statuses()[0]; c.Weight != -50 || c.Fault {
			t.Errorf("got %+v, want weight -50", c)
		}
	})
}

func TestUnchangedCheckContinues(t *testing.T) {
	kept, gone := &script{answer: good}, &script{answer: hard}
	weighted := fast
	weighted.Weight = -20
	running(t, []Spec{with(fast, "web", kept), with(weighted, "gone", gone)}, func(m *Monitor) {
		before, runs := m.Statuses(), kept.asked()
		m.Replace([]Spec{{Name: "web"}})
		if v := m.Statuses(); len(v) != 1 || !v[0].Equal(before[0]) {
			t.Errorf("was %+v, is %+v; want the first alone", before, v)
		}
		rest(0)
		if !gone.closed || kept.closed || kept.asked() != runs {
			t.Errorf("closed: %v and %v, %d more runs; want only the removed one closed", gone.closed, kept.closed, kept.asked()-runs)
		}
		rest(time.Second)
		if more := kept.asked() - runs; more != 5 {
			t.Errorf("%d runs in the next second, want 5", more)
		}
	})
}

// A long interval must not delay the first status of an added check.
func TestAddedCheckCountsOnceDecided(t *testing.T) {
	hourly := fast
	hourly.Interval = time.Hour
	unstable := func(n int) Result {
		if n == 1 {
			return hard(n)
		}
		return good(n)
	}
	for name, c := range map[string]struct {
		answer func(int) Result
		at     time.Duration
		ok     bool
	}{
		"good":     {good, undecidedInterval, true},
		"unstable": {unstable, 2 * undecidedInterval, true},
		"hard":     {hard, undecidedInterval, false},
	} {
		t.Run(name, func(t *testing.T) {
			running(t, []Spec{with(fast, "web", &script{answer: good})}, func(m *Monitor) {
				m.Replace([]Spec{{Name: "web"}, with(hourly, "new", &script{answer: c.answer})})
				verdicts, at := watchFor(m, 10*time.Second)
				if len(verdicts) != 2 || len(verdicts[0]) != 1 || len(verdicts[1]) != 2 || at[1] != c.at || verdicts[1][1].OK != c.ok {
					t.Errorf("%+v at %v, want the new one, ok: %v, at %v", verdicts, at, c.ok, c.at)
				}
			})
		})
	}
}

// A node in FAULT must not seem eligible for a moment.
func TestRenamedCheckLeavesNoGap(t *testing.T) {
	running(t, []Spec{with(fast, "old", &script{answer: hard})}, func(m *Monitor) {
		m.Replace([]Spec{with(fast, "new", &script{answer: hard})})
		m.Replace([]Spec{with(fast, "newer", &script{answer: hard})}) // before the last one is decided
		verdicts, _ := watchFor(m, time.Second)
		for _, v := range verdicts {
			if len(v) != 1 || !v[0].Fault {
				t.Errorf("not in fault: %+v", v)
			}
		}
		if last := verdicts[len(verdicts)-1][0].Name; last != "newer" {
			t.Errorf("%s is checked at last", last)
		}
	})
}

func TestReplaceOutsideOfRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{answer: good}
		m := NewMonitor([]Spec{with(fast, "web", &script{answer: hard})}, nil)
		m.Replace([]Spec{with(fast, "web", s)})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := m.Run(ctx); err != nil || !s.closed || !m.Statuses()[0].OK {
			t.Errorf("%v, closed %v, %+v", err, s.closed, m.Statuses())
		}
		late := &script{answer: good}
		m.Replace([]Spec{with(fast, "web", late)})
		rest(time.Second)
		if late.asked() > 0 {
			t.Error("a check runs after the end of Run")
		}
	})
}
