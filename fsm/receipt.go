package fsm

import "time"

// Receipt is when a log entry arrived here, by this machine's monotonic clock. It is never stored, so it is zero if the
// entry is older than this process or came with a snapshot.
//
// The times in the log come from the wall clocks of other machines, and are for people. To know how long ago something
// happened, count from its Arrival.
type Receipt struct {
	ReceivedAt time.Time `json:"-"`
}

// age returns how long ago something happened. at is its time in the log, which counts only if the Arrival is zero. If
// at is in the future, a clock is or was wrong. The age is then the distance to at, so that no member waits for it.
func (a Receipt) age(at, now time.Time) time.Duration {
	if a.ReceivedAt.IsZero() {
		return now.Sub(at).Abs()
	}
	return now.Sub(a.ReceivedAt)
}

// arrive sets the Arrival of what c stores.
func (c Command) arrive(at time.Time) {
	a := Receipt{at}
	switch {
	case c.Drain != nil:
		c.Drain.Receipt = a
	case c.Refusal != nil:
		c.Refusal.Receipt = a
	case c.Demand != nil:
		c.Demand.Receipt = a
	case c.FailedTrial != nil:
		c.FailedTrial.Receipt = a
	case c.Excuse != nil:
		c.Excuse.Receipt = a
	case c.Transition != nil:
		c.Transition.Receipt = a
	case c.Handover != nil:
		c.Handover.Receipt = a
	case c.Ticket != nil && c.Ticket.Order != nil:
		c.Ticket.Order.Receipt = a
	case c.Release != nil && c.Release.Order != nil:
		c.Release.Order.Receipt = a
	}
}

// Age returns how long ago the move was confirmed.
func (t Transition) Age(now time.Time) time.Duration { return t.age(t.At, now) }

// Is reports whether other is the same move, perhaps with another Arrival.
func (t Transition) Is(other Transition) bool {
	return t.IP == other.IP && t.To == other.To && t.Term == other.Term && t.At.Equal(other.At)
}

// left returns how long the drain lasts from now on, for one with an end.
func (d Drain) left(now time.Time) time.Duration { return d.Until.Sub(d.Since) - d.age(d.Since, now) }

// RefusedFor is how long a Refusal counts.
const RefusedFor = time.Hour

// Counts reports whether the member still ranks last for the address.
func (r Refusal) Counts(now time.Time) bool { return r.age(r.Until.Add(-RefusedFor), now) < RefusedFor }

// ByOurClock returns o with At and Accepted by this machine's clock, if the Arrival is known.
func (o Order) ByOurClock() Order {
	switch {
	case o.ReceivedAt.IsZero() || o.At.IsZero():
	case o.Accepted.IsZero():
		o.At = o.ReceivedAt
	default:
		o.At, o.Accepted = o.ReceivedAt.Add(o.At.Sub(o.Accepted)), o.ReceivedAt
	}
	return o
}
