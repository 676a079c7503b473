package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// buoy is the system that has tickets, and so rights to be judged (P1, P6, P7).
const buoy = "buoy"

// Violation is something that must never happen, and did.
type Violation struct {
	Property string // "P1" … "P10", see Judge
	At       time.Duration
	Text     string
}

func (v Violation) String() string {
	return fmt.Sprintf("%s at %v: %s", v.Property, round(v.At), v.Text)
}

// Judge lists every violation in h, in order of time:
//
//	P1  a node writes to the cloud only with a valid ticket, and one node at a time has one
//	P2  while conditions are calm, the address is at a fit balancer
//	P3  the address does not move to a balancer known to be unfit
//	P4  what moves the address away from outside is undone in time, by one write
//	P5  the address does not move without a cause
//	P6  a node without a majority does not write
//	P7  nothing that was acknowledged is lost
//	P8  a planned move costs no request but what was under way when the network turned
//	P9  of two addresses that are spread, no fit balancer has both while another has none
//	P10 if the client gets nothing while a balancer is fit, that ends in time, and meanwhile the status is red and says why
//
// P1, P6, P7 and P10 are about tickets, terms, members and the status, and are checked for buoy only.
func Judge(h History) []Violation {
	c := newCourt(h)
	if h.Setup.System == buoy {
		c.rights()
		c.minority()
		c.memory()
		c.rescues()
	}
	c.holding()
	c.repairs()
	c.repeats()
	c.targets()
	c.causes()
	c.thefts()
	c.losses()
	c.shares()
	return c.verdict()
}

// Rights is P1 alone: it needs tickets, writes and, for masters, roles.
func Rights(h History) []Violation {
	c := newCourt(h)
	c.rights()
	return c.verdict()
}

// court is a history prepared for the judge: its lists sorted, and what follows from
// several of them.
type court struct {
	History
	spells []spell
	moves  []move
	// proof is the ticket of each write, nil if it has none.
	proof []*Ticket
	found []Violation
}

func newCourt(h History) *court {
	// A lab joins lists of several nodes; the caller's own are left as they are.
	h.Truth = inOrder(h.Truth, func(t Truth) time.Duration { return t.At })
	h.Writes = inOrder(h.Writes, func(w Write) time.Duration { return w.Arrived })
	h.Holders = inOrder(h.Holders, func(x Holder) time.Duration { return x.At })
	h.Tickets = inOrder(h.Tickets, func(t Ticket) time.Duration { return t.T0 })
	h.Roles = inOrder(h.Roles, func(r Role) time.Duration { return r.At })
	h.Requests = inOrder(h.Requests, func(r Request) time.Duration { return r.Begun })
	h.Requests = slices.DeleteFunc(h.Requests, func(r Request) bool { return !r.OK && slices.ContainsFunc(h.Stalls, r.meets) })
	h.Samples = inOrder(h.Samples, func(s Sample) time.Duration { return s.At })
	h.Acks = inOrder(h.Acks, func(a Ack) time.Duration { return a.At })
	c := &court{History: h}
	c.spells = spellsOf(h)
	c.moves = movesOf(h)
	c.proof = c.prove()
	if h.Setup.Pair {
		c.notePair()
	}
	return c
}

// meets reports whether r was under way during a stall. If it has failed, it says nothing, and the judge leaves it out.
func (r Request) meets(s Stall) bool { return r.Begun <= s.Until && r.Ended >= s.From }

func inOrder[T any](list []T, at func(T) time.Duration) []T {
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(at(a), at(b)) })
}

// complain adds the lab's last change, because that is what people look for first.
func (c *court) complain(property string, at time.Duration, format string, args ...any) {
	var text strings.Builder
	fmt.Fprintf(&text, format, args...)
	for _, s := range slices.Backward(c.spells) {
		if s.At <= at && s.Fault != "" {
			fmt.Fprintf(&text, " (after %q at %v)", s.Fault, round(s.At))
			break
		}
	}
	c.found = append(c.found, Violation{property, at, text.String()})
}

func (c *court) verdict() []Violation {
	slices.SortStableFunc(c.found, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Property, b.Property), cmp.Compare(a.Text, b.Text))
	})
	return c.found
}

// round makes a time readable.
func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
