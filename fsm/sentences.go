package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// The status, the history, the alerts and the log all use the sentences of this file. A sentence has no full stop. Where it has
// [is|was], the first form describes the present, and the second is the reason for a past move.

// reasonTemplates holds the sentence for each code.
var reasonTemplates = map[Code]string{
	// Why a member is eligible or not.
	ReasonEligible:      "{member} is eligible",
	ReasonWitness:       "{member} [is|was] a witness",
	ReasonDrained:       "{member} [is|was] drained",
	ReasonNotVoter:      "{member} [does|did] not vote yet",
	ReasonUnreachable:   "{member} [does|did] not answer",
	ReasonStopped:       "buoy [is|was] not running on {member}",
	ReasonPortsClosed:   "{member} [refuses|refused] clients, and buoy [is|was] not running there",
	ReasonLagging:       "{member} [has|had] not caught up with the cluster yet",
	ReasonNoReport:      "{member} [has|had] not reported its health yet",
	ReasonHealthUnknown: "the first checks of {member} [are|were] still running",
	ReasonFault:         "the check {detail} [fails|failed] on {member}",
	ReasonStopping:      "buoy [is|was] shutting down on {member}",
	ReasonClaimFault:    "{member} [cannot|could not] take the address: {detail}",

	// Why an address moves.
	ReasonIneligible:    "{holder} could not keep the address",
	ReasonNoHolder:      "no member [has|had] the address",
	ReasonFollows:       "{member} has {ip}, and all addresses move together",
	ReasonRequested:     "an operator asked for {member}",
	ReasonOutranked:     "{member} has the higher priority ({rank})",
	ReasonOwner:         "{member} is the address owner (priority {rank})",
	ReasonFewer:         "{member} had fewer addresses",
	ReasonDegraded:      "the check {detail} failed on {holder}, and lowered its priority to {over}",
	ReasonServesBetter:  "{holder} could not serve {detail}",
	ReasonCutOff:        "{holder} was unreachable from outside ({detail})",
	ReasonAddressSilent: "{ip} was unreachable on {holder} ({detail})",
	ReasonRefused:       "{ip} could not be moved to {member}",

	// Why an address stays at a holder that has a fault.
	ReasonNoneEligible: "no member can take the address",
	ReasonWaiting:      "the other balancers have also failed recently",
	ReasonRestarting:   "buoy may only be restarting on {holder}, and has {delay} to return",
	ReasonAllStopping:  "buoy is shutting down on {holder}, and perhaps on all members",
	ReasonBridged:      "the bridge serves the clients, so buoy waits {delay}",
	ReasonReturning:    "systemd is restarting HAProxy on {holder}",
	ReasonMayServe:     "nothing shows that a move would help the clients of {holder}",
	ReasonSettling:     "the first checks of {member} are still running",
	ReasonMayNotHelp:   "{member} may have the same problem",
	ReasonPoorTarget:   "{member} might not serve the clients either, so buoy waits {delay}",
	ReasonMayPass:      "the hang may be only a short pause, so buoy waits {delay}",
	ReasonFailedTrial:  "the same problem came back after the last move, so buoy waits {delay}",
	ReasonExcused:      "an operator moved the address here despite this fault",

	// Why an address stays at a holder whose daemon is stopped.
	ReasonStandbysFail:     "{holder} still accepts clients, and no standby can serve them, because {detail}",
	ReasonStandbyUnchecked: "{holder} still accepts clients, and it is not known yet whether {member} can serve them",

	// Why an address does not move to a member that would otherwise get it.
	ReasonHolding:             "{member} holds the address",
	ReasonMoving:              "the address is moving to {member}",
	ReasonPaused:              "an operator has paused all moves",
	ReasonDelayed:             "{member} has a preempt_delay of {delay}",
	ReasonNoPreempt:           "{member} is configured not to preempt",
	ReasonDamped:              "{member} has failed {flaps} times in ten minutes",
	ReasonNoServer:            "no server behind {member} has passed its health check yet",
	ReasonLacks:               "{member} cannot serve {detail}",
	ReasonUnchecked:           "it is not known yet whether {member} can serve {detail}",
	ReasonExpiredCertificates: "{member} serves more expired certificates",
	ReasonHoldsMore:           "{member} already holds more addresses",
	ReasonOnTrial:             "it is too early to tell whether the last fault is over",
	ReasonWasSilent:           "the address was unreachable when it was last on {member}",
	ReasonHasNotServed:        "all connections to {detail} failed when the address was last on {member}",
	ReasonMayNotBeReached:     "{member} may be unreachable from outside",
	ReasonPinned:              "an operator's transfer overrides the higher priority of {member}",

	// Why an operator's request is refused.
	ReasonAlreadyHolds:        "{member} already holds the address",
	ReasonUnknownMember:       "there is no member {detail}",
	ReasonNoOther:             "no other member is eligible",
	ReasonFull:                "{member} has as many addresses as its machine can have",
	ReasonPubliclyUnreachable: "{member} is unreachable from outside ({detail})",
}

// linkTemplates holds the sentences for a Reason that has an Interface, which need not lead to the outside.
var linkTemplates = map[Code]string{
	ReasonCutOff:              "{holder} had lost a link to clients ({detail})",
	ReasonPubliclyUnreachable: "{member} has lost a link to clients ({detail})",
	ReasonMayNotBeReached:     "{interface} on {member} has no steady carrier",
}

// checkTemplates holds a sentence for each cause of a failed check of HAProxy whose output is not fit for people.
var checkTemplates = map[string]string{
	CauseGone:        "HAProxy [is|was] not running on {member}",
	CauseHung:        "HAProxy on {member} [hangs|hung]",
	CauseStopping:    "HAProxy [is|was] shutting down on {member}",
	CauseDataPath:    "HAProxy [is|was] running on {member}, but its monitor URL [fails|failed]",
	CauseNoBackends:  "there [is|was] no working server behind {member}",
	CauseNoChecked:   "all servers that HAProxy checks [are|were] down on {member}",
	CauseMonitorFail: "HAProxy's monitor URL [answers|answered] 503 on {member}, although servers [are|were] up",
	CauseOnlyErrors:  "all recent requests to HAProxy on {member} failed, but one visitor may have sent them all",
	CauseSocket:      "buoy [cannot|could not] use HAProxy's stats socket on {member}",
	CauseMonitorURL:  "HAProxy's monitor-uri [is|was] missing on {member}",
}

// String returns the reason as a sentence. For a failover, the sentence says what was wrong with the holder.
func (r Reason) String() string {
	code, member, isPast := r.Code, r.Member, false
	if code == ReasonIneligible || code == ReasonDegraded {
		code, member, isPast = cmp.Or(r.Cause, code), r.Holder, true
	}
	template := cmp.Or(checkTemplates[r.CheckCause], reasonTemplates[code], string(code))
	if r.Interface != "" {
		template = cmp.Or(linkTemplates[code], template)
	}
	template = replaceEnclosed(template, "[", "]", func(tenses string) string {
		present, past, _ := strings.Cut(tenses, "|")
		if isPast {
			return past
		}
		return present
	})
	return replaceEnclosed(template, "{", "}", func(name string) string { return r.formatField(name, member) })
}

// replaceEnclosed replaces each part of template from opening to closing by what replace returns for the text between
// them. A regular expression or a strings.Replacer takes ten times as long, and a status has a reason for each address.
func replaceEnclosed(template, opening, closing string, replace func(string) string) string {
	var text strings.Builder
	for {
		before, rest, isFound := strings.Cut(template, opening)
		text.WriteString(before)
		if !isFound {
			return text.String()
		}
		var enclosed string
		enclosed, template, _ = strings.Cut(rest, closing)
		text.WriteString(replace(enclosed))
	}
}

// formatField returns what stands for {name} in a template.
func (r Reason) formatField(name, member string) string {
	switch name {
	case "member":
		return member
	case "holder":
		return cmp.Or(r.Holder, "the holder")
	case "rank":
		return strconv.Itoa(r.Rank)
	case "over":
		return strconv.Itoa(r.Over)
	case "flaps":
		return strconv.Itoa(r.Flaps)
	case "ip":
		return r.IP.String()
	case "delay":
		return r.Delay.String()
	case "interface":
		return r.Interface
	case "detail":
		return r.Detail
	}
	return ""
}

// Describe returns the sentence that c fails on member.
func (c Check) Describe(member string) string {
	return Reason{Code: ReasonFault, Member: member, Detail: c.Name, CheckCause: c.Cause}.String()
}

// ListBackends returns the names of backends, of ports or HomePage as part of a sentence, such as "backend app" or "app, port 443".
func ListBackends(names []string) string {
	list := ListNames(names, len(names))
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return name == HomePage || strings.HasPrefix(name, portPrefix) }):
		return list
	case len(names) == 1:
		return "backend " + list
	}
	return "backends " + list
}
