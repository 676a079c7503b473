package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// Wait says why an address does not move yet, or does not return to a member that outranks its holder.
type Wait struct {
	Code   fsm.Code `json:"code"`
	Reason string   `json:"reason"`
	// Member is the member that would get the address. It is missing if the address waits for its holder to recover.
	Member string `json:"member,omitempty"`
	// Until is when the wait ends at the latest, unless something new happens. It is null if the wait ends with an event.
	Until *time.Time `json:"until"`
}

// waitEnds has the codes of all reasons that are a wait. The text says with which event the wait ends if it has no time; %s stands
// for the member that would get the address.
var waitEnds = map[fsm.Code]string{
	fsm.ReasonWaiting: "", fsm.ReasonRestarting: "", fsm.ReasonBridged: "", fsm.ReasonReturning: "",
	fsm.ReasonFailedTrial: "", fsm.ReasonPoorTarget: "", fsm.ReasonMayPass: "",
	fsm.ReasonDelayed: "", fsm.ReasonDamped: "", fsm.ReasonRefused: "",

	fsm.ReasonOnTrial:         "that failure has been gone for ten minutes",
	fsm.ReasonMayServe:        "the holder answers again, or the standby would serve better",
	fsm.ReasonNoPreempt:       "the holder fails",
	fsm.ReasonWasSilent:       "a failover needs %s",
	fsm.ReasonMayNotBeReached: "%s answers the probes steadily",
	fsm.ReasonNoServer:        "a server behind %s passes its check",
	fsm.ReasonLacks:           "%s serves all that the holder serves",
	fsm.ReasonMayNotHelp:      "%s has a working server for what clients miss",
	fsm.ReasonExcused:         "the holder has recovered",
	fsm.ReasonPreviousRelease: "all members are upgraded",
}

// AddWaits adds why the addresses wait. The placements are the leader's, in the order of Addresses. Call it before Complete.
func (s *Status) AddWaits(placements []placement.Placement) {
	for i, p := range placements {
		if _, isWait := waitEnds[p.Reason.Code]; isWait {
			s.Addresses[i].Wait = &Wait{Code: p.Reason.Code, Reason: p.Reason.String(), Member: p.Reason.Member, Until: TimeOrNil(roundUp(p.Until))}
		}
	}
}

// roundUp returns the first full second that is not before t, so that the status does not change with each step.
func roundUp(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// describeWait returns why and until when ip waits, as one or two clauses. ip.Wait must not be nil.
func (s Status) describeWait(ip Address) string {
	w := ip.Wait
	end := strings.ReplaceAll(waitEnds[w.Code], "%s", w.Member)
	if w.Until != nil {
		end = w.Until.Local().Format(time.TimeOnly)
	}
	return fmt.Sprintf("it stays until %s, because %s", end, strings.ReplaceAll(w.Reason, "; ", ", but "))
}

// offerTransfer returns advice, continued by format, in which %s stands for the command that moves ip now. It returns advice
// unchanged if that command would be refused.
func (s Status) offerTransfer(advice remedy.Advice, format string, ip Address) remedy.Advice {
	if ip.Verdict.NoTarget {
		return advice
	}
	target := ""
	if ip.Wait != nil && ip.Wait.Until != nil {
		target = ip.Wait.Member
	}
	return advice.Append(format, s.formatTransferCommand(ip, target))
}

// dampedFinding returns the warning that m is damped. Once m has recovered, it names the transfer that ends the damping: to m if an
// address is waiting to return there, and otherwise to the holder.
func (s Status) dampedFinding(m Member) Finding {
	fact := fmt.Sprintf("%s has failed %d times in %.0f minutes, and is damped: it gets the address only if no other member can have it",
		m.ID, m.Faults, fsm.FaultWindow.Minutes())
	advice := remedy.Advise("that ends by itself, and %s shows the faults", commandHistory)
	if i := slices.IndexFunc(s.Addresses, func(ip Address) bool { return ip.Wait != nil && ip.Wait.Code == fsm.ReasonDamped }); i >= 0 {
		advice = s.offerTransfer(advice, ". %s ends it now, and moves the address", s.Addresses[i])
	} else if m.Eligible && len(s.Addresses) > 0 && s.Addresses[0].isAtRest() {
		advice = advice.Append(". %s ends it now, and moves nothing", s.formatTransferCommand(s.Addresses[0], s.Addresses[0].Holder))
	}
	return NewFinding(Damped, fact).WithAdvice(advice)
}

// isAtRest reports whether the address is at its holder, and is neither moving nor waiting to move.
func (ip Address) isAtRest() bool {
	return ip.State == AddressClaimed && ip.Moving == nil && (ip.Wait == nil || ip.Wait.Until == nil)
}

// stallFindings returns a warning for each holder whose balancer stalls.
func (s Status) stallFindings() (found []Finding) {
	for _, ip := range s.Addresses {
		if ip.Verdict.Stalls == 0 || ip.Verdict.Dead {
			continue
		}
		fact := fmt.Sprintf("the balancer on %s pauses for longer than its check waits, and %s moves only if a pause lasts for %v",
			ip.Holder, ip.IP, ip.Verdict.Stalls)
		found = append(found, NewFinding(Stalls, fact).About(ip.Holder).At(ip.IP).
			Advise("find what blocks it, such as Lua code or a lack of processor time, or raise timeout in its check in buoy.yaml"))
	}
	return found
}
