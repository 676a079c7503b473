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
	// lasting is the number of states that the alert stands for, and whose problem has not ended.
	lasting int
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
func markTold(group []*alertState, told alert, now time.Time, status *look) {
	told.status = view.Diagnosis{} // The alert may stay open for days.
	open := &openAlert{alert: told, lasting: len(group)}
	for _, x := range group {
		x.open, x.toldAt, x.holder = open, now, status.findAddress(x.address()).Holder
	}
}

// closeAlert records that the alert of s no longer stands for it, and reports whether it now stands for none.
func (s *alertState) closeAlert() (isLast bool) {
	s.open.lasting--
	isLast, s.open = s.open.lasting == 0, nil
	return isLast
}

// takeEnd records that the problem of x is over. If its alert stands for no other problem that lasts, it returns the
// end of that alert.
func (q *alertQueue) takeEnd(x *alertState, status *look) (end alert, isDue bool) {
	began := x.open.alert
	if !x.closeAlert() {
		return alert{}, false
	}
	end = x.newAlert(status)
	end.statement, end.loss, end.addresses, end.severity = began.statement, began.loss, began.addresses, began.severity
	if x.address().IsValid() {
		key := newAlertKey(x.event)
		end.addresses = slices.DeleteFunc(slices.Clone(began.addresses), func(addr netip.Addr) bool {
			key.address = addr
			return q.states[key] != nil && q.states[key].active // It has the problem again, and gets a further alert.
		})
		end.since, end.mayBeOlder = began.since, began.mayBeOlder
		if end.addresses[0] == began.addresses[0] {
			end.event.Subject, end.event.Address = began.event.Subject, began.event.Address
			end.event.Reason = began.event.Reason
		} else { // The words of the beginning are about an address that has the problem again.
			end.statement = x.statement
			end.addresses = slices.Insert(slices.DeleteFunc(end.addresses, x.isAbout), 0, x.address())
		}
	}
	return end, true
}

// address returns the floating IP for which s follows a problem, or the zero address.
func (s *alertState) address() netip.Addr { return newAlertKey(s.event).address }

func (s *alertState) isAbout(addr netip.Addr) bool { return s.address() == addr }
