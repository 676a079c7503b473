package notify

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The queue follows a problem for each address, because the addresses may fail and recover one by one. This file makes
// one alert of the addresses that have the same problem at the same time, and one end.

// groupKey is equal for the states that may share an alert. Addresses with different holders are different events.
type groupKey struct {
	alertKey // without the address
	holder   string
}

func newGroupKey(key alertKey, status *look) groupKey {
	if !key.address.IsValid() {
		return groupKey{alertKey: key}
	}
	holder := status.findAddress(key.address).Holder
	key.address = netip.Addr{}
	return groupKey{key, holder}
}

// openAlert is an alert about a problem whose end has not been sent.
type openAlert struct {
	alert
	// states are those that the alert has been about. lasting is the number of those for which it is still open.
	states  []*alertState
	lasting int
	// hasPartialEnd says that people have learned of some recovered addresses. They do so only once.
	hasPartialEnd bool
	// recovered has the addresses whose problem has ended since the last mail. handedOver has those whose end another
	// leader will send.
	recovered, handedOver []netip.Addr
}

// newCommonAlert returns the alert that stands for all states of group, which are in the order of their addresses.
func newCommonAlert(group []*alertState, status *look) alert {
	common := group[0].newAlert(status)
	for _, x := range group[1:] {
		a := x.newAlert(status)
		common.addresses = append(common.addresses, a.addresses...)
		common.problems, common.causes = append(common.problems, a.problems...), append(common.causes, a.causes...)
		common.since, common.until = earlier(common.since, a.since), later(common.until, a.until)
		common.times, common.outages = max(common.times, a.times), max(common.outages, a.outages)
		common.severity = common.severity.Max(a.severity)
	}
	common.problems = putCertainFirst(common.problems)
	return common
}

// markTold records that people know of the problems of group from the alert told.
func markTold(group []*alertState, told alert, now time.Time) {
	told.status = view.Diagnosis{} // The alert may stay open for days.
	open := &openAlert{alert: told, states: group, lasting: len(group)}
	for _, x := range group {
		x.open, x.toldAt = open, now
	}
}

// closeAlert records that the alert of s no longer stands for it, and reports whether it now stands for none.
func (s *alertState) closeAlert() (isLast bool) {
	s.open.lasting--
	isLast, s.open = s.open.lasting == 0, nil
	return isLast
}

// takeEnd records that the problem of x is over. If its alert stands for no other problem that lasts, it returns the
// end of that alert. If the alert is about clients, people also learn when the first addresses have recovered, and no
// further one is about to.
func (q *alertQueue) takeEnd(x *alertState, status *look) (end alert, isDue bool) {
	open := x.open
	open.recovered = append(open.recovered, x.address())
	isLast := x.closeAlert()
	mayEndInPart := isAboutClients(x.event.Kind) && !open.hasPartialEnd
	if !isLast && (!mayEndInPart || slices.ContainsFunc(open.states, open.isAboutToEnd)) {
		return alert{}, false
	}
	end, open.hasPartialEnd = x.newAlert(status), !isLast
	end.statement, end.loss, end.addresses, end.severity = open.statement, open.loss, open.addresses, open.severity
	end.hasNoSubject = open.hasNoSubject
	if !x.address().IsValid() {
		return end, true
	}
	isOpenAgain := func(addr netip.Addr) bool { // Such an address gets a further alert.
		key := newAlertKey(x.event)
		key.address = addr
		again := q.states[key]
		return (again != nil && again.active && again.open != open) || slices.Contains(open.handedOver, addr)
	}
	end.since, end.mayBeOlder = open.since, open.mayBeOlder
	if isLast {
		open.recovered = slices.Clone(open.addresses)
	}
	end.addresses, open.recovered = status.sortAddresses(slices.DeleteFunc(open.recovered, isOpenAgain)), nil
	if isOpenAgain(newAlertKey(open.event).address) { // The beginning's subject and words would be untrue.
		end.statement = x.statement
		end.addresses = slices.Insert(slices.DeleteFunc(end.addresses, x.isAbout), 0, x.address())
	} else {
		end.event.Subject, end.event.Address = open.event.Subject, open.event.Address
		end.event.Reason = open.event.Reason
	}
	for _, other := range open.states {
		isAdopted := isAboutClients(x.event.Kind) && slices.Contains(open.handedOver, other.address()) &&
			len(status.listProblemsAt([]netip.Addr{other.address()})) > 0
		if other.open == open || isAdopted {
			end.isPartialEnd, end.stillFailing = true, append(end.stillFailing, other.address())
		}
	}
	return end, true
}

// isAboutToEnd reports whether o is open for x, whose problem seems to be over.
func (o *openAlert) isAboutToEnd(x *alertState) bool {
	return x.open == o && (!x.active || (x.lapse != nil && x.lapse.seen.isOver))
}

// address returns the floating IP for which s follows a problem, or the zero address.
func (s *alertState) address() netip.Addr { return newAlertKey(s.event).address }

func (s *alertState) isAbout(addr netip.Addr) bool { return s.address() == addr }
