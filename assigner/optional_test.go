package assigner_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/assignertest"
)

// doctor is a stub that implements Preparer and Diagnoser, and records the calls.
type doctor struct {
	stub
	diagnosis error
	calls     *[]string
}

func (d doctor) Holder(ctx context.Context, _ netip.Addr) (assigner.Holding, error) {
	what := "look"
	if assigner.IsRoutine(ctx) {
		what = "routine look"
	}
	*d.calls = append(*d.calls, what)
	return d.holder()
}

func (d doctor) Prepare(context.Context, netip.Addr, string, bool) error {
	*d.calls = append(*d.calls, "prepare")
	return nil
}

func (d doctor) Diagnose(context.Context, netip.Addr, string) error {
	*d.calls = append(*d.calls, "diagnose")
	return d.diagnosis
}

func (d doctor) fence(context.Context, string) (func() error, func(error), error) {
	*d.calls = append(*d.calls, "fence")
	return func() error { return nil }, func(error) { *d.calls = append(*d.calls, "done") }, nil
}

// TestRefusalIsDiagnosed: a reason that passes is Pending for 10 s, and any other is an own fault at once. No right
// to write is held meanwhile.
func TestRefusalIsDiagnosed(t *testing.T) {
	refusal := assigner.Errorf(assigner.Pending, "422")
	for name, c := range map[string]struct {
		diagnosis  error
		now, later assigner.Class
		text       string
	}{
		"nothing found":       {nil, assigner.Pending, assigner.Own, "422"},
		"passes by itself":    {assigner.Errorf(assigner.Pending, "a snapshot"), assigner.Pending, assigner.Own, "a snapshot"},
		"does not":            {assigner.Errorf(assigner.Own, "another address"), assigner.Own, assigner.Own, "another address"},
		"nobody can be asked": {errors.New("503"), assigner.Shared, assigner.Shared, "503"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var calls []string
				d := doctor{holder: elsewhere, claim: func(context.Context) (string, error) { return "", refusal }, diagnosis: c.diagnosis, calls: &calls}
				claimer := assignertest.NewCaller(d, nil)
				for _, want := range []assigner.Class{c.now, c.later} {
					calls = nil
					_, err := claimer.Ensure(t.Context(), assigner.Request{IP: ip, Fence: d.fence, Epoch: 1})
					if got := classOf(t, err); got != want || !strings.Contains(err.Error(), c.text) || !errors.Is(err, refusal) {
						t.Errorf("%v: %v; want %v, %q and the refusal", err, got, want, c.text)
					}
					if want := []string{"look", "prepare", "fence", "done", "look", "diagnose"}; !slices.Equal(calls, want) {
						t.Errorf("calls %q; want %q", calls, want)
					}
					time.Sleep(11 * time.Second)
				}
			})
		})
	}
}

// TestRoutineChecksAreMarked: only periodic checks are.
func TestRoutineChecksAreMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls []string
		holder, broken := "lb1", error(nil)
		d := doctor{
			calls:  &calls,
			holder: func() (assigner.Holding, error) { return assigner.Holding{Instance: holder}, broken },
			claim:  func(context.Context) (string, error) { holder = "lb1"; return "", nil },
		}
		claimer := assignertest.NewCaller(d, nil)
		for i, step := range []struct {
			after   time.Duration
			epoch   uint64
			suspect bool
			want    string // the first call
			do      func()
		}{
			{0, 1, false, "look", nil},
			{30 * time.Second, 1, false, "look", nil}, // a late write may still arrive
			{20 * time.Second, 1, false, "routine look", nil},
			{30 * time.Second, 1, true, "look", nil}, // there is a hint
			{30 * time.Second, 1, false, "routine look", func() { broken = errors.New("forgone") }},
			{30 * time.Second, 1, false, "routine look", func() { broken = nil }},
			{30 * time.Second, 1, false, "routine look", func() { holder = "lb2" }}, // then it claims
			{30 * time.Second, 1, false, "look", nil},
			{30 * time.Second, 1, false, "routine look", nil},
			{30 * time.Second, 2, false, "look", nil}, // a new epoch
		} {
			time.Sleep(step.after)
			calls = nil
			if step.do != nil {
				step.do()
			}
			_, _ = claimer.Ensure(t.Context(), assigner.Request{IP: ip, Fence: d.fence, Epoch: step.epoch, Suspect: step.suspect})
			if len(calls) == 0 || calls[0] != step.want {
				t.Errorf("step %d: calls %q; want first %q", i, calls, step.want)
			}
		}
	})
}

// oneAtATime is a cloud that runs one action at a time on an instance.
type oneAtATime struct{ assigner.Provider }

func (p oneAtATime) Claim(ctx context.Context, to netip.Addr, instance string, check func() error) (string, error) {
	if h, err := p.Holder(ctx, ip); err != nil || (to != ip && h.Locked) {
		return "", assigner.Errorf(assigner.Pending, "422")
	}
	return p.Provider.Claim(ctx, to, instance, check)
}

// TestOneAddressWaitsForTheOther: a claim that is refused while this node's claim of another address runs is never an
// own fault. A transfer would start both again.
func TestOneAddressWaitsForTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := assignertest.NewCaller(oneAtATime{(&memory{Latency: 25 * time.Second}).As("lb1")}, nil)
		go func() { _, _ = c.Ensure(t.Context(), request(1)) }()
		other := request(1)
		other.IP = ip.Next()
		for begun := time.Now(); ; time.Sleep(2 * time.Second) {
			out, err := c.Ensure(t.Context(), other)
			if err == nil && out.Moved {
				return
			}
			if got := classOf(t, err); got != assigner.Pending || time.Since(begun) > time.Minute {
				t.Fatalf("after %v: %v: %v", time.Since(begun), got, err)
			}
		}
	})
}
