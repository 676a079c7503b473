package ticket

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

const (
	// maxBatchSize is how many bytes the orders of one ticket may take. The rest of the entry is for the ticket itself.
	maxBatchSize = fsm.MaxCommand - 1024
	// answerSize is how many bytes an order may grow by when the release adds the cloud's answer.
	answerSize = 64
)

// write is one call of Take.
type write struct {
	ctx    context.Context // ends with the attempt or the term
	order  *fsm.Order      // may be nil
	ended  atomic.Bool
	result *fsm.Order // the order with the cloud's answer; nil if there is none. Tickets.mu guards it.
}

// batch is the writes that share one ticket, because they have waited for it at the same time.
type batch struct {
	term   uint64
	ctx    context.Context // ends with the last write
	cancel context.CancelFunc

	decided  chan struct{} // closed when ticket or err is set
	ticket   *ticket
	err      error
	finished chan struct{} // closed when the answers are in the log, or never will be

	// Tickets.mu guards these fields.
	writes  []*write
	running int // the number of writes that have not ended
	size    int // of their orders, in bytes
}

// Take waits until this node's previous ticket is no longer in use, and commits a ticket of term for order. The caller
// must run check inside the write, and must not write if it returns an error. done ends the use of the ticket and takes
// the cloud's answer; wg waits until that answer is in the log.
//
// Callers that wait at the same time get the same ticket, which is released when all of them are done. So they must
// all write at once, or their ticket expires.
func (ts *Tickets) Take(
	ctx context.Context, term uint64, order *fsm.Order, wg *sync.WaitGroup,
) (check func() error, done func(answer error), err error) {
	w := &write{ctx: ctx, order: order}
	b, isNew := ts.joinBatch(w, term)
	wg.Go(func() {
		if isNew {
			ts.runBatch(b)
		}
		<-b.finished
	})
	select {
	case <-b.decided:
		err = b.err
	case <-ctx.Done():
		err = fmt.Errorf("%w: %w", ErrNone, context.Cause(ctx))
	}
	if err != nil {
		ts.endWrite(b, w, nil)
		return nil, nil, err
	}
	check = func() error { return b.ticket.guardWrite(w) } //lab:ticket-taken
	return check, func(answer error) { ts.endWrite(b, w, addAnswer(order, answer)) }, nil
}

// joinBatch adds w to the batch that waits for a ticket of term. If there is none, or its entry would become too large,
// it returns a new batch, which the caller must run.
func (ts *Tickets) joinBatch(w *write, term uint64) (b *batch, isNew bool) {
	encoded, _ := json.Marshal(w.order) // After an error, the commit fails.
	size := len(encoded) + answerSize
	ts.mu.Lock()
	defer ts.mu.Unlock()
	b = ts.waiting
	if b == nil || b.term != term || b.size+size > maxBatchSize {
		b = &batch{term: term, decided: make(chan struct{}), finished: make(chan struct{})}
		b.ctx, b.cancel = context.WithCancel(context.Background())
		ts.waiting, isNew = b, true
	}
	b.writes = append(b.writes, w)
	b.running++
	b.size += size
	return b, isNew
}

// closeBatch lets no further write join b, and returns the orders of its writes that are still waiting.
func (ts *Tickets) closeBatch(b *batch) (orders []fsm.Order) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.waiting == b {
		ts.waiting = nil
	}
	for _, w := range b.writes {
		if w.order != nil && !w.ended.Load() {
			orders = append(orders, *w.order)
		}
	}
	// The first order is stored in Ticket.Order, which is for the first address in every release.
	if first := slices.IndexFunc(orders, func(order fsm.Order) bool { return !order.Other }); first > 0 {
		orders[0], orders[first] = orders[first], orders[0]
	}
	return orders
}

// endWrite ends the right of w to write, and with the last write it ends b. result may be nil.
func (ts *Tickets) endWrite(b *batch, w *write, result *fsm.Order) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if w.ended.Swap(true) {
		return
	}
	w.result = result
	if b.running--; b.running > 0 {
		return
	}
	if ts.waiting == b {
		ts.waiting = nil
	}
	b.cancel()
}

// runBatch gets the ticket of b, and releases it when all writes have ended.
func (ts *Tickets) runBatch(b *batch) {
	defer close(b.finished)
	select {
	case ts.busy <- struct{}{}:
	case <-b.ctx.Done():
		return
	}
	b.ticket, b.err = ts.commitTicket(b)
	if b.err != nil {
		ts.closeBatch(b)
		<-ts.busy
		close(b.decided)
		return
	}
	close(b.decided)
	<-b.ctx.Done()
	b.ticket.logEvent("ticket given back") // before the release, because other nodes may act on that at once
	<-ts.busy
	var results []fsm.Order
	for _, w := range b.writes {
		if w.result != nil {
			results = append(results, *w.result)
		}
	}
	b.ticket.release(results)
}

// addAnswer returns a copy of order with the cloud's answer. It returns nil if order is nil, or stays open because the
// cloud may have carried it out.
func addAnswer(order *fsm.Order, answer error) *fsm.Order {
	if order == nil {
		return nil
	}
	result := *order
	switch {
	case answer == nil:
		result.Accepted = time.Now().UTC()
	case assigner.ClassOf(answer) == assigner.Own:
		result.Refused = true
	case assigner.ClassOf(answer) == assigner.Pending:
		result.Declined++
	default:
		return nil
	}
	return &result
}
