package notify

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
)

// enqueueMoves queues a move of all addresses.
func enqueueMoves(d *destination, addresses int) {
	for i := range addresses {
		d.enqueueMessage(message{Kind: string(fsm.EventMoved), Subject: strconv.Itoa(i), At: time.Unix(1, 0)}, addresses)
	}
}

func TestMovesOfManyAddressesDisplaceNoOtherAlert(t *testing.T) {
	const addresses = 256
	d := newDestination(urlTarget{target: relay{}}, hclog.NewNullLogger())
	fault := message{Kind: string(fsm.EventUnreachable), At: time.Unix(0, 0)}
	enqueueMoves(d, addresses)
	d.enqueueMessage(fault, addresses)
	if len(d.waiting) != addresses+1 {
		t.Errorf("%d alerts wait after one move, want all", len(d.waiting))
	}
	enqueueMoves(d, addresses)
	if next, _ := d.peekMessage(); next != fault || len(d.waiting) >= 2*addresses {
		t.Errorf("%d alerts wait after two moves, and the next is %+v; want the fault", len(d.waiting), next)
	}
}

// pickyTarget refuses all messages but those about moves, which it counts.
type pickyTarget struct{ moves *atomic.Int64 }

func (pickyTarget) displayName() string { return "picky" }

func (p pickyTarget) sendMessage(_ context.Context, m message) (string, error) {
	if m.Kind != string(fsm.EventMoved) {
		return "", errors.New("400 Bad Request")
	}
	p.moves.Add(1)
	return "", nil
}

func TestRefusedAlertHoldsUpNoMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addresses = 50
		target := pickyTarget{new(atomic.Int64)}
		d := newDestination(urlTarget{target: target}, hclog.NewNullLogger())
		d.start(t.Context(), new(recentFacts))
		d.enqueueMessage(message{Kind: string(fsm.EventUnreachable), At: time.Now()}, addresses)
		enqueueMoves(d, addresses)
		time.Sleep(24 * time.Hour)
		d.stop()
		if sent := target.moves.Load(); sent != addresses {
			t.Errorf("%d moves were sent, want all", sent)
		}
	})
}

// lateTarget is down until upAt, and counts the messages about moves that it gets before any other.
type lateTarget struct {
	upAt       time.Time
	movesFirst int
	hasFault   bool
}

func (*lateTarget) displayName() string { return "late" }

func (l *lateTarget) sendMessage(_ context.Context, m message) (string, error) {
	switch {
	case time.Now().Before(l.upAt):
		return "", errors.New("503 Service Unavailable")
	case m.Kind != string(fsm.EventMoved):
		l.hasFault = true
	case !l.hasFault:
		l.movesFirst++
	}
	return "", nil
}

func TestFaultGoesFirstWhenTheTargetIsBack(t *testing.T) {
	for _, down := range []time.Duration{8 * time.Second, 20 * time.Second, time.Minute, 200 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const addresses = 100
			target := &lateTarget{upAt: time.Now().Add(down)}
			d := newDestination(urlTarget{target: target}, hclog.NewNullLogger())
			d.enqueueMessage(message{Kind: string(fsm.EventUnreachable), At: time.Now()}, addresses)
			enqueueMoves(d, addresses)
			d.start(t.Context(), new(recentFacts))
			time.Sleep(time.Hour)
			d.stop()
			if !target.hasFault || target.movesFirst > 1 {
				t.Errorf("down for %v: %+v", down, target)
			}
		})
	}
}

// limitedTarget accepts one message a second, and notes when it has got one that is not about a move.
type limitedTarget struct{ acceptedAt, faultAt time.Time }

func (*limitedTarget) displayName() string { return "limited" }

func (l *limitedTarget) sendMessage(_ context.Context, m message) (string, error) {
	if time.Since(l.acceptedAt) < time.Second {
		return "", errors.New("429 Too Many Requests")
	}
	l.acceptedAt = time.Now()
	if m.Kind != string(fsm.EventMoved) {
		l.faultAt = l.acceptedAt
	}
	return "", nil
}

func TestFaultGoesFirstAtATargetWithARateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addresses = 256
		target := new(limitedTarget)
		d := newDestination(urlTarget{target: target}, hclog.NewNullLogger())
		d.start(t.Context(), new(recentFacts))
		enqueueMoves(d, addresses)
		time.Sleep(20*time.Second + time.Millisecond)
		queuedAt := time.Now()
		d.enqueueMessage(message{Kind: string(fsm.EventUnreachable), At: queuedAt}, addresses)
		time.Sleep(time.Hour)
		d.stop()
		if took := target.faultAt.Sub(queuedAt); took < 0 || took > 10*time.Second {
			t.Errorf("the fault has arrived after %v", took)
		}
	})
}
