package healthcheck

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// script is a Checker whose results depend on the number of the run.
type script struct {
	answer func(n int) Result
	takes  time.Duration
	events

	mu     sync.Mutex
	runs   []time.Time
	closed bool
}

func (s *script) Check(ctx context.Context) Result {
	s.mu.Lock()
	s.runs = append(s.runs, time.Now())
	n := len(s.runs)
	s.mu.Unlock()
	select {
	case <-ctx.Done():
		return Result{Output: "timeout"}
	case <-time.After(s.takes):
		return s.answer(n)
	}
}

func (s *script) Close() error {
	s.closed = true
	return nil
}

func good(int) Result { return Result{State: Healthy, Output: "fine"} }

// simulate runs one check for d and returns when its runs began.
func simulate(t *testing.T, s *script, spec Spec, d time.Duration, logger hclog.Logger) (*Monitor, []time.Duration) {
	t.Helper()
	spec.Checker = s
	m := NewMonitor([]Spec{spec}, logger)
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	start := time.Now()
	if err := m.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if !s.closed {
		t.Error("Run did not close the checker")
	}
	var at []time.Duration
	for _, l := range s.runs {
		at = append(at, l.Sub(start))
	}
	return m, at
}

func expectRuns(t *testing.T, got []time.Duration, ms ...int) {
	t.Helper()
	ok := len(got) == len(ms)
	for i := 0; ok && i < len(ms); i++ {
		ok = got[i] == time.Duration(ms[i])*time.Millisecond
	}
	if !ok {
		t.Errorf("runs at %v, want %v ms", got, ms)
	}
}

var fast = Spec{Name: "web", Interval: 200 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 2}

func TestRunsAtAFixedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, at := simulate(t, &script{answer: good, takes: 30 * time.Millisecond}, fast, 700*time.Millisecond, nil)
		expectRuns(t, at, 0, 200, 400, 600)
	})
}

func TestLongRunSkipsTheNextTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, at := simulate(t, &script{answer: good, takes: 230 * time.Millisecond}, fast, 900*time.Millisecond, nil)
		expectRuns(t, at, 0, 400, 800)
	})
}

// A hang is confirmed after two timeouts and the pause, whatever the interval is.
func TestHardResultIsConfirmedBeforeTheNextTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{answer: func(n int) Result {
			if n == 1 {
				return good(n)
			}
			return Result{Cause: "gone", Output: "gone", RetryAfter: 20 * time.Millisecond}
		}}
		m, at := simulate(t, s, fast, 500*time.Millisecond, nil)
		expectRuns(t, at, 0, 200, 220, 400) // 400: a verdict needs no confirmation
		c := m.Statuses()[0]
		if !c.Fault || c.Detect != 220*time.Millisecond {
			t.Errorf("got %+v, want fault, detected in 220 ms", c)
		}
	})
}

func TestEventCausesARunAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{events: make(events, 1), answer: func(n int) Result {
			if n == 1 {
				return good(n)
			}
			return Result{Certain: true, Output: "gone"}
		}}
		time.AfterFunc(50*time.Millisecond, s.signal)
		m, at := simulate(t, s, fast, 150*time.Millisecond, nil)
		expectRuns(t, at, 0, 50)
		if !m.Statuses()[0].Fault {
			t.Error("a certain result did not count at once")
		}
	})
}

func TestTimeoutIsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{answer: good, takes: time.Hour}
		m, _ := simulate(t, s, fast, 300*time.Millisecond, nil)
		if c := m.Statuses()[0]; !c.Known || !c.Fault || c.Output != "timeout" {
			t.Errorf("got %+v", c)
		}
	})
}

func TestChangesAreSignalledAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := &script{answer: func(n int) Result {
			r := Result{Output: "run " + strings.Repeat("x", n)}
			if n <= 5 || n > 10 {
				r.State = Healthy
			}
			return r
		}}
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		spec := fast
		spec.Checker = s
		m := NewMonitor([]Spec{spec}, hclog.New(&hclog.LoggerOptions{Output: &out}))
		if c := m.Statuses()[0]; c.Known || c.OK || !c.Fault {
			t.Errorf("before the first result: %+v, want unknown and fault", c)
		}
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		var verdicts []bool
		for ctx.Err() == nil {
			select {
			case <-m.Changes():
				verdicts = append(verdicts, m.Statuses()[0].OK)
			case <-ctx.Done():
			}
		}
		<-done
		if len(verdicts) != 3 || !verdicts[0] || verdicts[1] || !verdicts[2] {
			t.Errorf("changes %v, want ok, failing, ok", verdicts)
		}
		if n := strings.Count(out.String(), ": check="); n != 3 {
			t.Errorf("%d log lines, want 3:\n%s", n, &out)
		}
	})
}

func TestAStandbyIsCheckedLessOftenWhileItPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{answer: func(n int) Result {
			if n == 3 {
				return Result{Certain: true}
			}
			return good(n)
		}}
		spec := fast
		spec.Checker, spec.StandbyInterval = s, 500*time.Millisecond
		m := NewMonitor([]Spec{spec}, nil)
		start := time.Now()
		m.IsStandby = func() bool { return time.Since(start) < 2*time.Second }
		ctx, cancel := context.WithTimeout(t.Context(), 2300*time.Millisecond)
		defer cancel()
		_ = m.Run(ctx)
		var at []time.Duration
		for _, run := range s.runs {
			at = append(at, run.Sub(start))
		}
		expectRuns(t, at, 0, 500, 1000, 1200, 1400, 1500, 2000, 2200)
	})
}
