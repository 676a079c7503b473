package placement

import (
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// LoggedAddress returns the floating IP ip as the log describes it.
func LoggedAddress(s fsm.State, ip netip.Addr, spread bool, now time.Time) Address {
	a := Address{IP: ip, From: s.Claims[ip].Holder, Pinned: s.Pinned, Refused: map[string]time.Time{}}
	if spread {
		a.Pinned = s.Pins[ip]
	}
	a.Holder, a.Moving = s.HolderOf(ip)
	open, _ := s.OpenOrder(ip)
	a.Ordered = open.To
	a.Flaps, a.LastMove = s.Flaps(ip, now), s.LastMove(ip, now)
	for _, r := range s.Refusals {
		if remaining := r.RemainingTime(now); r.IP == ip && remaining > 0 {
			a.Refused[r.Member] = now.Add(remaining)
		}
	}
	a.Trials, a.CutOffAt, a.SilentAt = map[fsm.Symptom]fsm.Transition{}, map[string]time.Time{}, map[string]time.Time{}
	for _, t := range s.MovesSinceTransfer() {
		if t.IP == ip {
			a.noteMove(t, now)
		}
	}
	return a
}

// noteMove updates Trials, CutOffAt and SilentAt with the move t, which is newer than all that were noted before.
func (a *Address) noteMove(t fsm.Transition, now time.Time) {
	delete(a.CutOffAt, t.To)
	delete(a.SilentAt, t.To)
	if t.Code.IsReachabilityFault() && !t.FromHasLeft {
		a.CutOffAt[t.From] = now.Add(-t.Age(now))
	}
	if t.Code == fsm.ReasonAddressSilent && !t.FromHasLeft {
		a.SilentAt[t.From] = now.Add(-t.Age(now))
	}
	if t.Failure != (fsm.Failure{}) {
		a.Trials[t.Failure.Symptom] = t
	}
}
