package healthcheck

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var t0 = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// feed steps a tracker through one result a second: g good, h hard, n hard and
// certain, d hard and doubtful. It returns what passed after each, as "+" and "-".
func feed(tr tracker, results string) (tracker, string) {
	said := ""
	for i, c := range results {
		r := Result{State: Healthy}
		if c != 'g' {
			r = Result{State: HardFailure, Certain: c == 'n', Inconclusive: c == 'd'}
		}
		tr = tr.applyResult(r, t0.Add(time.Duration(i)*time.Second))
		if tr.isPassing() {
			said += "+"
		} else {
			said += "-"
		}
	}
	return tr, said
}

func TestRiseAndFallCountConsecutiveResults(t *testing.T) {
	for _, c := range []struct {
		name          string
		spec          Spec
		results, want string
	}{
		{"one success is enough at the start", Spec{Rise: 3, Fall: 2}, "gh", "++"},
		{"the first failure counts at once", Spec{Rise: 3, Fall: 2}, "hggg", "---+"},
		{"init_fail needs rise successes", Spec{Rise: 3, Fall: 2, InitFail: true}, "ggg", "--+"},
		{"init_fail with rise 1", Spec{Rise: 1, Fall: 2, InitFail: true}, "g", "+"},
		{"a success between failures starts the count again", Spec{Rise: 2, Fall: 3}, "ghhghhghhh", "+++++++++-"},
		{"a failure between successes starts the count again", Spec{Rise: 3, Fall: 1}, "hgghggg", "------+"},
		{"certain death is not counted", Spec{Rise: 2, Fall: 5}, "gn", "+-"},
		{"a doubtful failure does not count", Spec{Rise: 2, Fall: 2}, "gdhdhdgd", "++++----"},
		{"rise and fall 1", Spec{Rise: 1, Fall: 1}, "ghgh", "+-+-"},
		{"rise and fall below 1 mean 1", Spec{}, "ghgh", "+-+-"},
	} {
		if _, got := feed(newTracker(c.spec), c.results); got != c.want {
			t.Errorf("%s: rise %d fall %d: %s gives %s, want %s", c.name, c.spec.Rise, c.spec.Fall, c.results, got, c.want)
		}
	}
}

func TestPauseOfHAProxyAtTheStartIsNotAHang(t *testing.T) {
	haproxy := NewHAProxy("admin.sock", "", 0)
	results := map[rune]Result{
		'g': {State: Healthy},
		't': {TimedOut: true, RetryAfter: confirmDelay},
		'h': {RetryAfter: confirmDelay},
	}
	for _, test := range []struct {
		name    string
		checker Checker
		fall    int
		results string // good, timeout or another hard failure
		want    string // after each result: "?" is unknown, "+" passes, "-" fails
	}{
		{"one answer ends the pause", haproxy, 2, "tg", "?+"},
		{"fall timeouts are a hang", haproxy, 3, "tttgg", "??--+"},
		{"fall 1 tolerates no pause", haproxy, 1, "t", "-"},
		{"another failure counts at once", haproxy, 3, "th", "?-"},
		{"a later hang takes fall timeouts", haproxy, 3, "gttt", "+++-"},
		{"other kinds start as in keepalived", &TCP{}, 2, "t", "-"},
	} {
		check := newTracker(Spec{Checker: test.checker, Rise: 2, Fall: test.fall})
		got := ""
		for _, letter := range test.results {
			check = check.applyResult(results[letter], t0)
			switch {
			case check.status.OK:
				got += "+"
			case check.status.Known:
				got += "-"
			default:
				got += "?"
				if delay := check.retryDelay(results[letter]); delay != confirmDelay {
					t.Errorf("%s: the next run follows after %v, want %v", test.name, delay, confirmDelay)
				}
			}
		}
		if got != test.want {
			t.Errorf("%s: %s gives %s, want %s", test.name, test.results, got, test.want)
		}
	}
}

func TestAddedCheckOfHAProxyFailsAfterFallTimeouts(t *testing.T) {
	const fall = 3
	check := newAddedTracker(Spec{Checker: NewHAProxy("admin.sock", "", 0), Rise: 2, Fall: fall})
	for timeouts := 1; timeouts <= fall; timeouts++ {
		check = check.applyResult(Result{TimedOut: true}, t0)
		if check.status.Known != (timeouts == fall) {
			t.Errorf("after %d timeouts, the status is known: %v", timeouts, check.status.Known)
		}
	}
}

func TestTimedOutDescribesTheLastFailure(t *testing.T) {
	good, silent, refused := Result{State: Healthy}, Result{TimedOut: true}, Result{}
	tr := newTracker(Spec{Rise: 2, Fall: 2})
	for i, step := range []struct {
		result Result
		want   bool
	}{{good, false}, {silent, false}, {silent, true}, {refused, false}, {silent, true}, {good, true}, {good, false}} {
		if tr = tr.applyResult(step.result, t0.Add(time.Duration(i)*time.Second)); tr.status.TimedOut != step.want {
			t.Errorf("after result %d: TimedOut is %v", i, tr.status.TimedOut)
		}
	}
}

// The naive version evaluates all results instead of a counter.
func TestTrackerAgreesWithNaiveVersion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		spec := Spec{Rise: rapid.IntRange(1, 5).Draw(t, "rise"), Fall: rapid.IntRange(1, 5).Draw(t, "fall"), InitFail: rapid.Bool().Draw(t, "init_fail")}
		tr := newTracker(spec)
		var seen []bool
		passing := false
		for range rapid.IntRange(1, 60).Draw(t, "runs") {
			good := rapid.Bool().Draw(t, "good")
			seen = append(seen, good)
			streak := 0
			for i := len(seen) - 1; i >= 0 && seen[i] == good; i-- {
				streak++
			}
			switch {
			case good && !passing:
				passing = streak >= spec.Rise || (len(seen) == 1 && !spec.InitFail)
			case !good && passing:
				passing = streak < spec.Fall
			}
			r := Result{}
			if good {
				r.State = Healthy
			}
			if tr = tr.applyResult(r, t0); tr.isPassing() != passing {
				t.Fatalf("rise %d fall %d: after %v: %v, want %v", spec.Rise, spec.Fall, seen, tr.isPassing(), passing)
			}
		}
	})
}

func TestWeights(t *testing.T) {
	for _, c := range []struct {
		name    string
		spec    Spec
		unknown Status // before the first result
		good    Status
		hard    Status
	}{
		{"weight 0", Spec{}, Status{Fault: true}, Status{OK: true}, Status{Fault: true}},
		{"weight 0 reverse", Spec{Reverse: true}, Status{Fault: true}, Status{Fault: true}, Status{OK: true}},
		{"weight 30", Spec{Weight: 30}, Status{}, Status{OK: true, Weight: 30}, Status{}},
		{"weight 30 reverse", Spec{Weight: 30, Reverse: true}, Status{}, Status{Weight: -30}, Status{OK: true}},
		{"weight -30", Spec{Weight: -30}, Status{}, Status{OK: true}, Status{Weight: -30}},
		{"weight -30 reverse", Spec{Weight: -30, Reverse: true}, Status{}, Status{}, Status{OK: true, Weight: 30}},
		{"weight -30 init_fail", Spec{Weight: -30, InitFail: true}, Status{Weight: -30}, Status{OK: true}, Status{Weight: -30}},
	} {
		tr := newTracker(c.spec)
		good, hard := c.good, c.hard
		good.Known, hard.Known, good.Since, hard.Since = true, true, t0, t0
		for what, pair := range map[string][2]Status{
			"unknown": {tr.status, c.unknown},
			"good":    {tr.applyResult(Result{State: Healthy}, t0).status, good},
			"hard":    {tr.applyResult(Result{State: HardFailure}, t0).status, hard},
		} {
			if !pair[0].Equal(pair[1]) {
				t.Errorf("%s, %s: got %+v, want %+v", c.name, what, pair[0], pair[1])
			}
		}
	}
}

func TestSoftConditionCountsAfterItsDelay(t *testing.T) {
	soft := func(cause string, weight int) Result { return Result{State: SoftFailure, Cause: cause, Weight: weight} }
	type at struct {
		after time.Duration // since t0
		r     Result
		want  string // of OK, Warn, Fault
		add   int
	}
	for name, runs := range map[string][]at{
		"with a weight": {
			{0, Result{State: Healthy}, "ok", 10},
			{time.Second, soft("a", -20), "ok", 10},
			{6*time.Second - 1, soft("a", -20), "ok", 10},
			{6 * time.Second, soft("a", -20), "warn", -10},
			{7 * time.Second, Result{State: HardFailure}, "warn", -10}, // first of two: no change yet
			{8 * time.Second, Result{State: Healthy}, "ok", 10},
		},
		"without: a warning only": {
			{0, soft("a", 0), "ok", 10},
			{5 * time.Second, soft("a", 0), "ok warn", 10},
		},
		"another condition starts anew": {
			{0, soft("a", -20), "ok", 10},
			{4 * time.Second, soft("b", -20), "ok", 10},
			{8 * time.Second, soft("b", -20), "ok", 10},
			{9 * time.Second, soft("b", -20), "warn", -10},
		},
		"failing ends it": {
			{0, soft("a", -20), "ok", 10},
			{5 * time.Second, soft("a", -20), "warn", -10},
			{6 * time.Second, Result{State: HardFailure}, "warn", -10},
			{7 * time.Second, Result{State: HardFailure}, "", 0},
			{8 * time.Second, soft("a", -20), "", 0},
			{9 * time.Second, soft("a", -20), "ok", 10},
		},
	} {
		tr := newTracker(Spec{Rise: 2, Fall: 2, Weight: 10})
		for _, l := range runs {
			tr = tr.applyResult(l.r, t0.Add(l.after))
			var words []string
			if tr.status.OK {
				words = append(words, "ok")
			}
			if tr.status.Warn {
				words = append(words, "warn")
			}
			got := strings.Join(words, " ")
			if got != l.want || tr.status.Weight != l.add || tr.status.Fault {
				t.Errorf("%s: at %s: %q weight %d fault %v, want %q weight %d", name, l.after, got, tr.status.Weight, tr.status.Fault, l.want, l.add)
			}
		}
	}
}

func TestDetectIsMeasuredFromTheLastAgreeingResultOrTheEvent(t *testing.T) {
	tr, _ := feed(newTracker(Spec{Rise: 2, Fall: 3}), "gghhh")
	if got := tr.status.Detect; got != 3*time.Second {
		t.Errorf("three hard runs a second apart: detect %s, want 3s", got)
	}
	tr, _ = feed(newTracker(Spec{Rise: 1, Fall: 3}), "gg")
	tr = tr.applyResult(Result{Certain: true, EndedAt: t0.Add(5 * time.Second)}, t0.Add(5*time.Second+time.Millisecond))
	if got := tr.status.Detect; got != time.Millisecond {
		t.Errorf("event: detect %s, want 1ms", got)
	}
	if since := tr.status.Since; !since.Equal(t0.Add(5*time.Second + time.Millisecond)) {
		t.Errorf("since %s", since)
	}
	later := tr.applyResult(Result{Output: "still"}, t0.Add(time.Minute))
	if !later.status.Equal(tr.status) || later.status.Output != "still" || later.status.Detect != tr.status.Detect {
		t.Errorf("an unchanged verdict keeps since and detect and takes the new output: %+v", later.status)
	}
}
