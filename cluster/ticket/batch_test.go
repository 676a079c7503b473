package ticket

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// taker is a caller of Take.
type taker struct {
	order   fsm.Order
	cancel  context.CancelFunc
	granted chan struct{} // closed when Take has returned
	check   func() error
	done    func(error)
	err     error
}

// startTakers starts count callers of Take that all wait for an earlier ticket, which endFirst ends. Each order has a
// reason of this length.
func startTakers(t *testing.T, m *machine, count, length int, wg *sync.WaitGroup) (takers []*taker, endFirst func()) {
	t.Helper()
	_, endFirst, err := m.permit(t.Context(), wg)
	must(t, err)
	for ip := netip.MustParseAddr("192.0.2.1"); len(takers) < count; ip = ip.Next() {
		ctx, cancel := context.WithCancel(t.Context())
		each := &taker{cancel: cancel, granted: make(chan struct{})}
		each.order = fsm.Order{IP: ip, To: "lb1-id", Reason: strings.Repeat("x", length), Other: len(takers) < count-1}
		takers = append(takers, each)
		go func() {
			defer close(each.granted)
			each.check, each.done, each.err = m.Take(ctx, m.replica.Raft.CurrentTerm(), &each.order, wg)
		}()
		synctest.Wait()
	}
	return takers, endFirst
}

// TestSharedTicketIsReleasedAfterItsLastWrite: whichever write ends last, the log shows no release while it may go on.
func TestSharedTicketIsReleasedAfterItsLastWrite(t *testing.T) {
	const count = 3
	for last := range count {
		leading(t, func(t *testing.T, m *machine) {
			var wg sync.WaitGroup
			takers, endFirst := startTakers(t, m, count, 0, &wg)
			endFirst()
			for i, each := range takers {
				<-each.granted
				must(t, each.err)
				if i != last {
					each.done(nil)
					if err := each.check(); !errors.Is(err, ErrNone) {
						t.Errorf("check after done: %v, want no ticket", err)
					}
				}
			}
			synctest.Wait()
			must(t, takers[last].check())
			if tk := m.replica.State().Ticket; tk.Released || tk.Seq != 2 || !m.InUse() {
				t.Errorf("%+v is the newest, want the second ticket in use", tk)
			}
			takers[last].done(nil)
			wg.Wait()
			if tk := m.replica.State().Ticket; !tk.Released || m.InUse() {
				t.Errorf("%+v is the newest, after all writes have ended", tk)
			}
		})
	}
}

func TestEachWriteOfASharedTicketHasItsOwnResult(t *testing.T) {
	leading(t, func(t *testing.T, m *machine) {
		var wg sync.WaitGroup
		takers, endFirst := startTakers(t, m, 5, 0, &wg)
		early, late, refused, unanswered, accepted := takers[0], takers[1], takers[2], takers[3], takers[4]
		early.cancel()
		synctest.Wait()
		m.disk.Store(int64(10 * time.Millisecond))
		endFirst()
		time.Sleep(time.Millisecond)
		late.cancel() // during the commit
		for _, each := range takers {
			<-each.granted
			if isCancelled := each == early || each == late; errors.Is(each.err, context.Canceled) != isCancelled {
				t.Fatalf("%s: %v", each.order.IP, each.err)
			}
		}
		refused.done(assigner.Errorf(assigner.Own, "refused"))
		unanswered.done(errors.New("no answer"))
		must(t, accepted.check())
		accepted.done(nil)
		wg.Wait()
		state := m.replica.State()
		for each, want := range map[*taker]string{
			early: "none", late: "open", refused: "none", unanswered: "open", accepted: "accepted",
		} {
			got := "none"
			if _, isOpen := state.OpenOrder(each.order.IP); isOpen {
				got = "open"
			} else if _, isMoving := state.HolderOf(each.order.IP); isMoving {
				got = "accepted"
			}
			if got != want {
				t.Errorf("the order for %s: %s, want %s", each.order.IP, got, want)
			}
		}
	})
}

// TestOrdersThatFitIntoNoEntryGetSeveralTickets: a member skips an entry that is too large.
func TestOrdersThatFitIntoNoEntryGetSeveralTickets(t *testing.T) {
	leading(t, func(t *testing.T, m *machine) {
		const count, length = 256, 600
		var wg, writing sync.WaitGroup
		takers, endFirst := startTakers(t, m, count, length, &wg)
		endFirst()
		for _, each := range takers {
			writing.Go(func() {
				if <-each.granted; each.err == nil {
					each.done(each.check())
				}
			})
		}
		writing.Wait()
		wg.Wait()
		state := m.replica.State()
		for _, each := range takers {
			if state.Orders[each.order.IP].Accepted.IsZero() {
				t.Fatalf("the order for %s is not accepted: %v", each.order.IP, each.err)
			}
		}
		if most := uint64(2 * count * length / fsm.MaxCommand * 2); state.Ticket.Seq > most {
			t.Errorf("%d tickets, want at most %d", state.Ticket.Seq, most)
		}
	})
}

// TestOrderOfTheFirstAddressComesFirst: the field Order is for the first address in every release.
func TestOrderOfTheFirstAddressComesFirst(t *testing.T) {
	leading(t, func(t *testing.T, m *machine) {
		var wg sync.WaitGroup
		takers, endFirst := startTakers(t, m, 3, 0, &wg)
		endFirst()
		for _, each := range takers {
			<-each.granted
			each.done(nil)
		}
		wg.Wait()
		found := 0
		for index := range m.replica.Raft.LastIndex() {
			var entry raft.Log
			must(t, m.GetLog(index+1, &entry))
			command, _ := fsm.DecodeCommand(entry.Data)
			if tk := cmp.Or(command.Ticket, command.Release); tk != nil && tk.Order != nil && !tk.Order.Other {
				found++
			}
		}
		if found != 2 {
			t.Errorf("%d entries have it as their Order, want the ticket and its release", found)
		}
	})
}
