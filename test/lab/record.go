package lab

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/checker"
)

const outside = checker.Outside

// condition is the real state of one balancer.
type condition checker.Condition

// fit says whether the balancer could hold the address.
func (c condition) fit() bool { return c.Serving && !c.Blocked && c.Daemon && c.Voter }

// Cause tells the checker which effects a change in the lab may legitimately have, such as a move of the address.
type Cause struct {
	MayMove bool // the address may move
	Drift   bool // it has been moved away from outside
	Rough   bool // no bound of time holds while this lasts
	Rest    bool // nothing is left to do from before
	Planned bool // no request has to fail because of it
}

// Recorder collects the history of a world. It is safe for concurrent use.
type Recorder struct {
	mu       sync.Mutex
	truth    []checker.Truth
	requests []checker.Request
	samples  []checker.Sample
	acks     []checker.Ack
	stalls   Stalls
	// When the newest requests that were served, and that failed, had begun.
	lastOK, lastFailed time.Duration
}

func newRecorder() *Recorder { return &Recorder{} }

// AddRequest records a request of a client.
func (r *Recorder) AddRequest(q checker.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, q)
	if q.OK {
		r.lastOK = max(r.lastOK, q.Begun)
	} else {
		r.lastFailed = max(r.lastFailed, q.Begun)
	}
}

func (r *Recorder) sample(s checker.Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
}

// newest says when the newest requests that were served, and that failed, had begun.
func (r *Recorder) newest() (served, failed time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastOK, r.lastFailed
}

// RequestsSince returns the requests that began at from or later, in order.
func (r *Recorder) RequestsSince(from time.Duration) []checker.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []checker.Request
	for _, v := range slices.Backward(r.requests) {
		// They are in order of their end, but for what the client's workers need to say so.
		if v.Ended < from-requestTimeout {
			break
		}
		if v.Begun >= from {
			out = append(out, v)
		}
	}
	slices.SortFunc(out, func(a, b checker.Request) int { return cmp.Compare(a.Begun, b.Begun) })
	return out
}

// Note records the current condition of all balancers and links for the checker, under the description fault. Call it before
// breaking something and after repairing it, so that the checker never counts a broken part as working.
func (w *World) Note(fault string, cause Cause) {
	w.rough += boolToInt(cause.Rough)
	t := checker.Truth{
		At: clock.Boottime(), Fault: fault, MayMove: cause.MayMove, Drift: cause.Drift, Rest: cause.Rest, Rough: w.rough > 0, Planned: cause.Planned,
		Nodes: map[string]checker.Condition{}, Cut: w.cuts(),
	}
	for _, b := range w.Balancers {
		t.Nodes[b.Name] = checker.Condition(b.cond)
	}
	w.Record.mu.Lock()
	defer w.Record.mu.Unlock()
	w.Record.truth = append(w.Record.truth, t)
}

// EndRough is like Note, but first ends the period that an earlier Note with Cause.Rough began. During that period the checker's
// time limits were suspended.
func (w *World) EndRough(fault string, cause Cause) {
	w.rough--
	w.Note(fault, cause)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// cuts lists every pair of hosts between which no frame passes. A balancer whose cable
// is pulled reaches no other host.
func (w *World) cuts() [][2]string {
	if w.Switch == nil {
		return nil
	}
	pairs := map[[2]string]bool{}
	for _, p := range w.Switch.Cuts() {
		pairs[p] = true
	}
	for _, b := range w.Balancers {
		if !b.unplugged {
			continue
		}
		for _, other := range w.hosts() {
			if other != b.Name {
				pairs[[2]string{b.Name, other}], pairs[[2]string{other, b.Name}] = true, true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(pairs), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
}

// hosts are the names of all hosts in the VPC, the cloud's last.
func (w *World) hosts() []string {
	var out []string
	for _, b := range w.Balancers {
		out = append(out, b.Name)
	}
	return append(out, w.Router.Name)
}

// History is what has happened in the world so far.
func (w *World) History() (checker.History, []string) {
	now, boot := time.Now(), clock.Boottime()
	at := func(t time.Time) time.Duration {
		if t.IsZero() {
			return 0
		}
		return boot - now.Sub(t)
	}
	h := checker.History{Setup: w.setup(), Stalls: w.Record.stalls.Since(0), End: boot}
	journal := w.Cloud.Journal()
	for _, x := range journal.Writes {
		if x.IP == FloatingIPv6 {
			continue
		}
		h.Writes = append(h.Writes, checker.Write{
			Arrived: at(x.Arrived), Accepted: at(x.Accepted), Node: x.Node, Epoch: x.Epoch,
			Token: x.Token, Target: w.nameOf(x.Droplet), Outcome: x.Outcome,
		})
	}
	routed := w.delivery.listTurns()
	for _, c := range journal.Changes {
		if c.IP == FloatingIPv6 {
			h.Second = append(h.Second, checker.Holder{At: at(c.At), To: w.nameOf(c.To)})
			continue
		}
		holder := checker.Holder{At: at(c.At), To: w.nameOf(c.To), Foreign: w.nameOf(c.To) == outside, Routed: boot}
		if n := len(h.Holders); n < len(routed) { // else the network has not followed yet
			holder.Routed = routed[n]
		}
		h.Holders = append(h.Holders, holder)
	}
	complaints := w.system.Logs(w, &h)
	if err := w.DeliveryError(); err != nil {
		complaints = append(complaints, err.Error())
	}
	w.Record.mu.Lock()
	defer w.Record.mu.Unlock()
	h.Truth, h.Acks = slices.Clone(w.Record.truth), slices.Clone(w.Record.acks)
	h.Samples, h.Requests = slices.Clone(w.Record.samples), slices.Clone(w.Record.requests)
	return h, complaints
}

// setup is the checker's: bounds as the configuration of the daemons makes them, with
// room for a busy machine.
func (w *World) setup() checker.Setup {
	s := checker.Setup{
		System: w.system.Key(), Seed: w.opts.Seed, Pair: w.opts.Pair, Assign: w.opts.Assign,
		Settle: cmp.Or(w.opts.Settle, settle), Detect: cmp.Or(w.opts.Detect, detect), Repair: w.opts.repair(),
		Cause: cause, Minority: ticket.Lifetime + 2*time.Second, Rescue: rescueBound, Notice: noticeBound,
	}
	for _, b := range w.Balancers {
		s.Nodes = append(s.Nodes, b.Name)
	}
	return s
}
