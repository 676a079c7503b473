package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// The usual ends of a wait.
const (
	endsWithMove   = "Unless {holder} recovers, the address moves at {time}"
	endsWithTrial  = "Unless {holder} recovers, the address moves to {member} at {time}"
	endsWithReturn = "The address moves to {member} at {time}"
)

// waitEnds has the codes of all reasons that are a wait, and the sentence that says how the wait ends.
var waitEnds = map[fsm.Code]string{
	fsm.ReasonWaiting: endsWithMove, fsm.ReasonRestarting: endsWithMove, fsm.ReasonBridged: endsWithMove,
	fsm.ReasonReturning: endsWithMove, fsm.ReasonMayPass: endsWithMove,
	fsm.ReasonFailedTrial: endsWithTrial, fsm.ReasonPoorTarget: endsWithTrial,
	fsm.ReasonDelayed: endsWithReturn, fsm.ReasonDamped: endsWithReturn, fsm.ReasonOnTrial: endsWithReturn,

	fsm.ReasonRefused:             "buoy tries again at {time}",
	fsm.ReasonMayServe:            "The address moves only if the standby would serve them better",
	fsm.ReasonStandbysFail:        "The address moves when a standby recovers, or the ports of {holder} stop answering",
	fsm.ReasonStandbyUnchecked:    "The address waits for that check",
	fsm.ReasonNoPreempt:           "The address stays until {holder} fails",
	fsm.ReasonWasSilent:           "Only a failover or a transfer moves it back",
	fsm.ReasonHasNotServed:        "Only a failover or a transfer moves it back",
	fsm.ReasonMayNotBeReached:     "The address stays on {holder} until {member} is steadily reachable from outside",
	fsm.ReasonNoServer:            "The address stays on {holder} until {member} has a working server",
	fsm.ReasonLacks:               "The address stays on {holder} until {member} can serve the same backends",
	fsm.ReasonExpiredCertificates: `The address stays on {holder} until they are renewed or removed; "sudo buoy doctor" on {member} names them`,
	fsm.ReasonMayNotHelp:          "The address stays until {member} has a working server",
	fsm.ReasonExcused:             "It stays until {holder} has recovered",
}

// IsWait reports whether an address that stays for a reason with this code has a Wait.
func IsWait(code fsm.Code) bool { return waitEnds[code] != "" }

// DescribeWait returns why ip waits, and how that ends. ip.Wait must not be nil.
func (s Status) DescribeWait(ip Address) string {
	w, when := ip.Wait, "ten minutes after the fault has ended"
	if w.Interface != "" {
		const sentence = "The addresses stay on %s until %s has a steady carrier on %s"
		return fmt.Sprintf(sentence, ip.Holder, w.Member, w.Interface)
	}
	if w.IsBlocked && (w.Until != nil || w.Code == fsm.ReasonStandbysFail || w.Code == fsm.ReasonMayServe) {
		obstacle := "while no member can write to the cloud"
		if s.Paused != nil {
			obstacle = "during the pause"
		}
		return s.Capitalize(w.Reason) + ". In any case, the address cannot move " + obstacle
	}
	if w.Until != nil {
		when = "at " + w.Until.Local().Format(time.TimeOnly)
	}
	end := strings.NewReplacer("{holder}", ip.Holder, "{member}", cmp.Or(w.Member, "another member"), "at {time}", when).Replace(waitEnds[w.Code])
	isAboutTarget := w.Code == fsm.ReasonLacks || w.Code == fsm.ReasonMayNotBeReached || w.Code == fsm.ReasonNoServer
	if isAboutTarget {
		return end // That sentence implies the reason, and the member's fault is a finding of its own.
	}
	return s.Capitalize(w.Reason) + ". " + end
}

// ExplainStay returns what keeps ip at its holder: an operator's transfer, or a wait that no finding has explained.
func (s Status) ExplainStay(ip Address) []Line {
	isExplained := slices.ContainsFunc(s.Problems, func(f Finding) bool {
		return (f.Address == ip.IP && f.MayHarmClients()) || (f.Code == Damped && ip.IsWaitingForDamped())
	})
	switch {
	case ip.Pinned != nil && ip.Wait != nil && ip.Wait.Member == ip.Pinned.Instead && ip.Wait.Code != fsm.ReasonExcused:
		// Something speaks against that member, so the transfer to it is not advised yet.
		return s.splitIntoLines(remedy.Advise("an operator's transfer has kept it here since %s. %s",
			FormatTimeOfDay(s.Time, ip.Pinned.Since), s.Capitalize(ip.Wait.Reason)))
	case ip.Pinned != nil:
		return s.splitIntoLines(remedy.Advise("an operator's transfer has kept it here since %s. To follow the priorities again: %s",
			FormatTimeOfDay(s.Time, ip.Pinned.Since), s.FormatTransferCommand(ip, ip.Pinned.Instead)))
	case ip.Wait != nil && !isExplained:
		return []Line{{Text: s.DescribeWait(ip) + "."}}
	}
	return nil
}
