package view

import (
	"fmt"

	"github.com/buoy-lb/buoy/fsm"
)

// Meaning is what a Code means to all that show findings: the status, the page, doctor, setup, alerts and metrics.
type Meaning struct {
	// Health is the severity. NoLeader and ManyElections are degraded if clients may fail for that reason, and NoCluster is only a
	// warning while the node is looking for its cluster.
	Health Health
	Harm   Harm
	// Outcome says what the clients get, if that is why the Health is HealthDegraded.
	Outcome Outcome
	Alert   Alert
	// IsOverdue says that the finding appears only once its fault has lasted, so its alert does not wait for
	// FindingAlertDelay. NeedsNoAction says that its alert is only for information.
	IsOverdue, NeedsNoAction bool
	Doctor                   DoctorRule
	// Topic is the usual Topic of such findings, if `buoy history --faults` has them.
	Topic Topic
	// HiddenBy lists the codes of findings that make this finding redundant. Output for people omits this finding if the status
	// also contains a finding with one of these codes that is about the same member, or about all balancers.
	HiddenBy []Code
}

// Harm orders findings of the same Health, the lowest value first.
type Harm int

// The values of Harm.
const (
	AllFails       Harm = iota // the fault explains all others on its machine
	ClientsFail                // clients get no answer, or errors
	ClientsMayFail             // some clients may fail now, or nothing would move the address
	MemberLost                 // a member cannot take over
	CheckFails                 // a check fails, and the member may still serve
	NextFault                  // the next fault may reach the clients
	NextStart                  // only a later start is at risk, or only alerts and logs
	Guess                      // there may be no fault at all
	PastFaults                 // the finding is about faults that are over
)

// Alert is the alert that a finding causes within seconds. If its Kind is empty, a finding that lasts causes an fsm.EventFinding. In
// the titles, %s is the member or the addresses, and words such as [is|are] follow their number.
type Alert struct {
	Kind        fsm.EventKind
	Began, Over string
}

// FormatTitle returns the title of the beginning or the end of a about subject, which names count things.
func (a Alert) FormatTitle(isOver bool, subject string, count int) string {
	format, number := a.Began, singular
	if isOver {
		format = a.Over
	}
	if count > 1 {
		number = plural
	}
	return fmt.Sprintf(numberForms.ReplaceAllString(format, number), subject)
}

// DoctorRule says what `buoy doctor` makes of a fault on its own machine.
type DoctorRule int

// The values of DoctorRule.
const (
	DoctorQuotes   DoctorRule = iota // it repeats what the daemon reports
	DoctorWarns                      // it examines the fault itself, and has the state warning
	DoctorObjects                    // it examines the fault itself, and has the state problem
	DoctorWeighsUp                   // it examines the fault itself, and has the state problem once clients fail
)

// The alerts that several codes share.
var (
	haproxyConfigAlert = Alert{fsm.EventHAProxyConfig, "haproxy.cfg on %s no longer fits buoy.yaml", "haproxy.cfg on %s fits buoy.yaml again"}
	nextStartAlert     = Alert{fsm.EventNextStart, "%s is not ready for its next start", "%s is ready for its next start again"}
	bridgeAlert        = Alert{fsm.EventBridgeBroken, "the bridge needs attention on %s", "the bridge works again on %s"}
)

// Meanings has the Meaning of each Code.
var Meanings = map[Code]Meaning{
	NoNetwork:  {Health: HealthDegraded, Harm: AllFails},
	NoCluster:  {Health: HealthDegraded, Harm: ClientsFail},
	Unheld:     {Health: HealthDegraded, Harm: ClientsFail, Outcome: OutcomeDown},
	HolderDown: {Health: HealthDegraded, Harm: ClientsFail, Outcome: OutcomeDown},
	Duplicate:  {Health: HealthDegraded, Harm: ClientsFail},
	NoServer: {
		Health: HealthDegraded, Harm: ClientsFail, Topic: TopicServers, Outcome: OutcomeErrors,
		Alert: Alert{fsm.EventClientsGetErrors, "clients of %s get errors", "%s [is|are] served again"},
	},
	ClientsCutOff: {
		Health: HealthDegraded, Harm: ClientsFail, Topic: TopicOutside, Outcome: OutcomeDown,
		Alert: Alert{fsm.EventClientsCutOff, "clients do not reach %s", "clients reach %s again"},
	},

	NoLeader: {Health: HealthWarning, Harm: ClientsMayFail, Topic: TopicContact},
	OwnView:  {Health: HealthWarning, Harm: ClientsMayFail},
	Paused:   {Health: HealthWarning, Harm: ClientsMayFail},
	SlowMove: {Health: HealthWarning, Harm: ClientsMayFail, IsOverdue: true},
	Stalls:   {Health: HealthWarning, Harm: ClientsMayFail, HiddenBy: []Code{Bridged}},
	Bridged: {
		Health: HealthWarning, Harm: ClientsMayFail, Topic: TopicBalancer,
		Alert: Alert{fsm.EventBridged, "HAProxy on %s is down, and the bridge serves its clients", "HAProxy on %s serves again"},
	},
	Contested: {
		Health: HealthWarning, Harm: ClientsMayFail,
		Alert: Alert{
			fsm.EventExternalChange, "something else keeps moving %s away", "%s [is|are] no longer being moved away",
		},
	},
	Certificate: {
		Health: HealthWarning, Harm: ClientsMayFail, Doctor: DoctorWeighsUp,
		Alert: Alert{fsm.EventCertificate, "a certificate on %s expires soon, or has expired", "a certificate on %s has been renewed"},
	},
	ClientsMissing: {Health: HealthWarning, Harm: Guess},
	Backends:       {Health: HealthWarning, Harm: ClientsMayFail},
	FailedCheck:    {Health: HealthWarning, Harm: CheckFails, Doctor: DoctorObjects},

	Unanswered: {
		Health: HealthWarning, Harm: MemberLost, Topic: TopicContact, HiddenBy: []Code{NoLeader},
		Alert: Alert{fsm.EventUnreachable, "%s does not answer", "%s answers again"},
	},
	Unconfirmed: {
		Health: HealthWarning, Harm: NextFault, HiddenBy: []Code{CannotWrite},
		Alert: Alert{fsm.EventUnconfirmed, "%s cannot be confirmed", "%s [is|are] confirmed again"},
	},
	AddressMissing: {
		Health: HealthWarning, Harm: NextFault, Doctor: DoctorObjects,
		Alert: Alert{fsm.EventAddressMissing, "%s lacks the address at which clients arrive", "%s has the address at which clients arrive again"},
	},
	Disk: {
		Health: HealthWarning, Harm: NextFault, Doctor: DoctorObjects,
		Alert: Alert{fsm.EventDisk, "the disk of %s is full", "the disk of %s has space again"},
	},
	Clock: {
		Health: HealthWarning, Harm: NextFault, Doctor: DoctorObjects,
		Alert: Alert{fsm.EventClock, "the clock of %s is wrong", "the clock of %s is right again"},
	},
	DNS: {
		Health: HealthWarning, Harm: NextFault,
		Alert: Alert{fsm.EventDNS, "%s cannot resolve names", "%s can resolve names again"},
	},
	PortsChanged:        {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWeighsUp, Alert: haproxyConfigAlert},
	PortMissing:         {Health: HealthWarning, Harm: NextFault, HiddenBy: []Code{PortsChanged}},
	HAProxyLines:        {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWeighsUp, Alert: haproxyConfigAlert},
	BridgeLines:         {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWarns, Alert: bridgeAlert},
	BridgeRules:         {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWarns, Alert: bridgeAlert},
	BridgeStopped:       {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWarns, Alert: bridgeAlert},
	Keepalived:          {Health: HealthWarning, Harm: NextFault},
	BridgeBlocked:       {Health: HealthWarning, Harm: NextFault, Alert: bridgeAlert, HiddenBy: []Code{PubliclyUnreachable, ClientsCutOff}},
	SlowDisk:            {Health: HealthWarning, Harm: NextFault, Doctor: DoctorWarns},
	TooFewMembers:       {Health: HealthWarning, Harm: NextFault},
	NoSpare:             {Health: HealthWarning, Harm: NextFault},
	HolderVotes:         {Health: HealthWarning, Harm: NextFault},
	PairBlind:           {Health: HealthWarning, Harm: NextFault},
	Unverifiable:        {Health: HealthWarning, Harm: NextFault},
	PortClosed:          {Health: HealthWarning, Harm: NextFault, HiddenBy: []Code{Unanswered}},
	HandshakeFails:      {Health: HealthWarning, Harm: NextFault, HiddenBy: []Code{Unanswered}},
	Ineligible:          {Health: HealthWarning, Harm: NextFault},
	CatchingUp:          {Health: HealthWarning, Harm: NextFault},
	Differs:             {Health: HealthWarning, Harm: NextFault},
	CannotWrite:         {Health: HealthWarning, Harm: NextFault, Topic: TopicCloud, HiddenBy: []Code{CannotWrite}},
	AwaitsAddress:       {Health: HealthWarning, Harm: NextFault},
	CopiedData:          {Health: HealthWarning, Harm: NextFault},
	MemberCertificate:   {Health: HealthWarning, Harm: NextFault},
	PubliclyUnreachable: {Health: HealthWarning, Harm: MemberLost, Topic: TopicOutside},
	ConnectionsLost:     {Health: HealthWarning, Harm: NextFault},
	Other:               {Health: HealthWarning, Harm: NextFault},

	HAProxyWouldFail: {Health: HealthWarning, Harm: NextStart, Doctor: DoctorObjects},
	WouldNotStart:    {Health: HealthWarning, Harm: NextStart, Doctor: DoctorObjects, Alert: nextStartAlert, HiddenBy: []Code{ReloadFailed}},
	UnitDisabled:     {Health: HealthWarning, Harm: NextStart, Doctor: DoctorWarns, Alert: nextStartAlert},
	ReloadFailed:     {Health: HealthWarning, Harm: NextStart},
	CannotAlert:      {Health: HealthWarning, Harm: NextStart},
	LostLogLines:     {Health: HealthWarning, Harm: NextStart},

	Damped:        {Health: HealthWarning, Harm: PastFaults, NeedsNoAction: true},
	ManyElections: {Health: HealthWarning, Harm: PastFaults},
}

// Meaning returns what c means. A code of a newer release means the same as Other.
func (c Code) Meaning() Meaning {
	if m, known := Meanings[c]; known {
		return m
	}
	return Meanings[Other]
}

// MeaningOfAlert returns the Meaning of the findings that cause an alert of this kind. For any other alert, the result has no Alert,
// and the Harm ClientsFail.
func MeaningOfAlert(kind fsm.EventKind) Meaning {
	for _, m := range Meanings {
		if m.Alert.Kind == kind {
			return m
		}
	}
	return Meaning{Harm: ClientsFail}
}

// Harm returns the Harm of f, which is usually that of its code.
func (f Finding) Harm() Harm {
	switch {
	case f.IsUncertain && f.Health == HealthWarning:
		return ClientsFail
	case f.Code == FailedCheck && f.Topic == TopicBalancer:
		return MemberLost
	}
	return f.Code.Meaning().Harm
}
