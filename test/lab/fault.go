package lab

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/report"
)

// The judge's bounds, for a busy machine. The benchmark measures the real times.
const (
	// settle is three of Raft's heartbeats at `lan`, a request that has to time out (4 s)
	// and the retries after it.
	settle = 12 * time.Second
	// detect is the health check's own bound for a hang (0.85 s), and room.
	detect = 3 * time.Second
	// cause covers the longest way in which a condition moves the address: two looks at
	// the cloud that fail, and a self-test that lets a balancer back in.
	cause = 20 * time.Second
	// settleTimeout is how long the world may take to settle after a fault.
	settleTimeout = 60 * time.Second
)

// Fault describes one fault that the lab can inject: how to begin and end it, what it needs, and whether the address must move.
type Fault struct {
	Key   string // for flags, seeds and tables: "haproxy-killed"
	Title string // for people: "HAProxy killed"
	Note  string // what to know when reading its figures
	// NeedsMonitor: HAProxy's process lives on, so keepalived needs a script that asks the monitor URL.
	NeedsMonitor bool
	// Own: keepalived has no counterpart, but buoy's figures for it are of interest.
	Own bool
	// Moves: the address has to leave its holder. The judge decides whether it may.
	Moves bool
	// StaysInPair: the holder falls silent and goes on serving. In a pair, Stays then applies instead of Moves.
	StaysInPair bool
	// Stays: the address must not leave its holder.
	Stays bool
	// Stepped: it needs a daemon whose wall clock can be stepped (package variant).
	Stepped bool
	// Public: it needs a world with a public side.
	Public bool
	// Upgraded: it needs a second build of the daemon.
	Upgraded bool
	// Equal: it needs balancers of the same priority.
	Equal bool
	// Hold is how long it lasts at least; 0 is until the address has moved.
	Hold time.Duration
	// Long is how long it may last beyond what others do, for one that goes through many
	// rounds.
	Long  time.Duration
	Begin func(ctx context.Context, s *Scene) error
	// End undoes what Begin did; nil if nothing is to be undone.
	End func(ctx context.Context, s *Scene) error
}

// Scene is what a Fault acts on: the World, with its balancers divided into the holder and the others at the moment when the
// fault begins.
type Scene struct {
	*World
	// Victim holds the address when the fault begins; Others do not.
	Victim *Balancer
	Others []*Balancer

	// struck is when the fault really came, if Begin had to prepare it; 0: when it began.
	struck time.Duration
	undo   []func()
}

// onEnd registers undo to run when the fault ends. The functions run in reverse order, like deferred calls.
func (s *Scene) onEnd(undo func()) { s.undo = append(s.undo, undo) }

// undoAll runs and forgets the functions that onEnd has registered, the most recent first.
func (s *Scene) undoAll() {
	for len(s.undo) > 0 {
		last := len(s.undo) - 1
		s.undo[last]()
		s.undo = s.undo[:last]
	}
}

// NewScene looks at who holds the address now.
func (w *World) NewScene() (*Scene, error) {
	s := &Scene{World: w, Victim: w.Holder()}
	if s.Victim == nil {
		return nil, fmt.Errorf("no member holds the address")
	}
	for _, b := range w.Balancers {
		if b != s.Victim && b.cond.Voter {
			s.Others = append(s.Others, b)
		}
	}
	return s, nil
}

// Try causes a fault once in a world at rest, and lets it recover. within is how
// long a move is waited for; that it did not come is no error but shows in the trial.
// recovery is how long the world may take to come to rest again.
func (w *World) Try(ctx context.Context, f Fault, within, recovery time.Duration) (report.Trial, error) {
	// No fault waits for ever.
	ctx, cancel := context.WithTimeout(ctx, f.Hold+f.Long+within+2*settleTimeout)
	defer cancel()
	s, err := w.NewScene()
	if err != nil {
		return report.Trial{}, err
	}
	defer s.undoAll()
	began := clock.Boottime()
	if err := f.Begin(ctx, s); err != nil {
		return report.Trial{}, fmt.Errorf("%s: %w", f.Key, err)
	}
	began = cmp.Or(s.struck, began)
	if err := w.lastUntil(ctx, f, s, began, within); err != nil {
		return report.Trial{}, fmt.Errorf("%s: %w", f.Key, err)
	}
	// A move is measured before the fault ends: its end may move the address back.
	trial := w.trial(began, s.Victim, within)
	if f.End != nil {
		if err := f.End(ctx, s); err != nil {
			return trial, fmt.Errorf("end of %s: %w", f.Key, err)
		}
	}
	s.undoAll()
	rest, cancel := context.WithTimeout(ctx, recovery)
	defer cancel()
	err = w.AwaitRest(rest)
	if !f.Moves {
		trial = w.trial(began, s.Victim, within)
	}
	if err != nil {
		return trial, fmt.Errorf("after %s: %w", f.Key, err)
	}
	return trial, nil
}

// lastUntil waits out the fault: its time, and the move that it must cause.
func (w *World) lastUntil(ctx context.Context, f Fault, s *Scene, began, within time.Duration) error {
	if f.Moves {
		wait, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		_ = sandbox.Poll(wait, "the address to move", func(context.Context) error {
			if w.movedSince(began, s.Victim) == nil {
				return fmt.Errorf("it is on %s", s.Victim.Name)
			}
			return nil
		}) // that it never came shows in the trial
		if ctx.Err() != nil {
			return ctx.Err()
		}
		_ = w.Client.awaitServed(wait) // likewise
	}
	// What the client still waits for is on record only then.
	if err := pause(ctx, requestTimeout+50*time.Millisecond); err != nil {
		return err
	}
	left := f.Hold - (clock.Boottime() - began)
	return pause(ctx, left)
}

// pause sleeps for duration, or until ctx ends, to let a fault last. Do not use it to wait for a result: poll for the result
// instead.
func pause(ctx context.Context, duration time.Duration) error {
	return clock.Sleep(ctx, duration)
}

// movedSince is the first change of holder after began to a balancer other than victim.
func (w *World) movedSince(began time.Duration, victim *Balancer) *checker.Holder {
	for _, c := range w.changesSince(began) {
		if c.To != victim.Name && c.To != outside && c.To != checker.Nobody {
			return &c
		}
	}
	return nil
}

// changesSince are the changes of holder in the cloud's journal, on the boot clock.
func (w *World) changesSince(began time.Duration) (out []checker.Holder) {
	now, boot := time.Now(), clock.Boottime()
	for _, c := range w.Cloud.Journal().Changes {
		if at := boot - now.Sub(c.At); at >= began && c.IP == FloatingIP {
			out = append(out, checker.Holder{At: at, To: w.nameOf(c.To)})
		}
	}
	return out
}

// trial reads the stages of what began at began off the record.
func (w *World) trial(began time.Duration, victim *Balancer, within time.Duration) report.Trial {
	t := report.Trial{BoundMS: ms(within)}
	changes := w.changesSince(began)
	t.Moves = len(changes)
	moved := w.movedSince(began, victim)
	since := func(at time.Duration) *float64 {
		if at == 0 {
			return nil
		}
		v := ms(at - began)
		return &v
	}
	if last := len(changes) - 1; moved == nil && last >= 0 && changes[last].To == victim.Name {
		t.Back = since(changes[last].At)
	}
	if moved != nil {
		to := w.Balancer(moved.To)
		t.Moved = since(moved.At)
		t.Asked = since(w.askedSince(began, to))
		detected, elected := w.system.Marks(w, began, to)
		t.Detected, t.Elected = since(detected), since(elected)
		if len(changes) > 1 {
			t.Wrong = fmt.Sprintf("moved %d times", len(changes))
		}
	}
	t.Outage, t.Served, t.Failed = outage(w.Record.RequestsSince(began-requestTimeout), began)
	return t
}

// askedSince is when the first request to move the address to to arrived that the cloud
// took.
func (w *World) askedSince(began time.Duration, to *Balancer) time.Duration {
	now, boot := time.Now(), clock.Boottime()
	for _, x := range w.Cloud.Journal().Writes {
		if at := boot - now.Sub(x.Arrived); at >= began && x.Droplet == to.Droplet && !x.Accepted.IsZero() {
			return at
		}
	}
	return 0
}

// outage finds the longest time in which no client was served: from the last request that
// succeeded to the first that did again. Requests are in order of their beginning. It is
// 0 when none failed, nil when no client has been served again.
func outage(requests []checker.Request, began time.Duration) (gap, served *float64, failed int) {
	var last, longest, again time.Duration
	broken := false
	for _, q := range requests {
		if !q.OK {
			broken = true
			failed++
			continue
		}
		if broken && last != 0 && q.Begun-last > longest {
			longest, again = q.Begun-last, q.Begun
		}
		broken = false
		last = q.Begun
	}
	if broken || last == 0 {
		return nil, nil, failed
	}
	if longest > 0 {
		at := ms(again - began)
		served = &at
	}
	length := ms(longest)
	return &length, served, failed
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
