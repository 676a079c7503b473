package notify

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// flappingTime is the time in which a cause may have outagesPerInterval beginnings before it counts as flapping.
const flappingTime = 5 * time.Minute

// outageHistory is what this member has seen of recent outages, whichever alert has told of them. It reads no clock.
type outageHistory struct {
	// outages has the newest outage of each address. The zero address has those that concern several addresses at once.
	outages map[netip.Addr]outageSpan
	// beginnings has the worst cause of each outage in the last flappingTime for which an alert was due.
	beginnings []beginning
}

// outageSpan is the time of an outage. A doubt that may stand is no outage, and a gap of less than settleTime does not
// end one. ended is zero while it lasts.
type outageSpan struct {
	began, ended time.Time
	// calmAt is the last look at which this outage or an earlier one had been over for settleTime. longCalmAt is the
	// same for flappingCalmTime.
	calmAt, longCalmAt time.Time
}

type beginning struct {
	at    time.Time
	cause view.OutageCause
}

// recordLook records that the verdict has had these causes at now.
func (h *outageHistory) recordLook(now time.Time, causes []view.OutageCause) {
	if h.outages == nil {
		h.outages = map[netip.Addr]outageSpan{}
	}
	isDown := map[netip.Addr]bool{}
	for _, cause := range causes {
		isDown[cause.Address] = isDown[cause.Address] || !cause.MayStand
		if _, isKnown := h.outages[cause.Address]; !isKnown && isDown[cause.Address] {
			h.outages[cause.Address] = outageSpan{began: now}
		}
	}
	for ip, span := range h.outages {
		h.outages[ip] = span.addLook(now, isDown[ip])
	}
}

// addLook returns s, or the span of a further outage, after a look at now.
func (s outageSpan) addLook(now time.Time, isDown bool) outageSpan {
	isOverFor := func(calm time.Duration) bool { return !s.ended.IsZero() && now.Sub(s.ended) >= calm }
	if isOverFor(settleTime) {
		s.calmAt = now
	}
	if isOverFor(flappingCalmTime) {
		s.longCalmAt = now
	}
	switch {
	case isDown && isOverFor(settleTime):
		s.began, s.ended = now, time.Time{}
	case isDown:
		s.ended = time.Time{}
	case s.ended.IsZero():
		s.ended = now
	}
	return s
}

// findOutage returns the newest outage of ip if a problem from since to until was part of it, and otherwise since and
// until. A leader knows of a problem only from its election on, and learns late of its end if it no longer leads.
func (h *outageHistory) findOutage(ip netip.Addr, since, until time.Time) outageSpan {
	span := h.outages[ip]
	if span.ended.IsZero() || since.Before(span.began.Add(-settleTime)) || since.After(span.ended) {
		return outageSpan{began: since, ended: until}
	}
	return outageSpan{began: earlier(since, span.began), ended: earlier(until, span.ended)}
}

// findBeginning returns when the outage with these causes began. It may have begun with another cause, as when an
// operator's command has changed that. A doubt that may have stood for days counts only if there is no other cause.
func (h *outageHistory) findBeginning(causes []toldCause) time.Time {
	if others := slices.DeleteFunc(slices.Clone(causes), func(t toldCause) bool { return t.MayStand }); len(others) > 0 {
		causes = others
	}
	began := causes[0].since
	for _, t := range causes {
		began = earlier(began, t.since)
		span, isKnown := h.outages[t.Address]
		if isKnown && !t.MayStand && (span.ended.IsZero() || span.ended.After(t.since)) {
			began = earlier(began, span.began)
		}
	}
	return began
}

// recordBeginning records that an alert is due for a cause that has begun at since.
func (h *outageHistory) recordBeginning(since time.Time, cause view.OutageCause) {
	h.beginnings = slices.DeleteFunc(h.beginnings, func(b beginning) bool {
		return b.at.Equal(since) || since.Sub(b.at) > flappingTime
	})
	h.beginnings = append(h.beginnings, beginning{since, cause})
}

// isFlapping reports whether cause has begun too often.
func (h *outageHistory) isFlapping(cause view.OutageCause) bool {
	same := slices.DeleteFunc(slices.Clone(h.beginnings), func(b beginning) bool { return b.cause != cause })
	return len(same) > outagesPerInterval
}

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }
