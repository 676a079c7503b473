package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	// MaxFaults is how many past faults a node keeps, and how many a Timeline has.
	MaxFaults = 100
	// SameFaultGap is the longest pause between two records that count as one fault. A new leader needs a moment to see it again.
	SameFaultGap = 5 * time.Second
	// FaultSaveInterval is how often a node stores a fault that lasts. A daemon that is killed loses that much of the fault.
	FaultSaveInterval = 10 * time.Second
	// recoveryTime is how long the checks of a member may need to pass after it has returned.
	recoveryTime = 20 * time.Second
	// MaxRecordedText is how many characters of a fact are kept for later.
	MaxRecordedText = 200
)

// Timeline is what has happened: the JSON of GET /timeline. Both lists begin with the oldest entry.
type Timeline struct {
	Moves  []Transition `json:"moves"`
	Faults []Fault      `json:"faults"`
}

// Event is a move or a fault, in one list of both. Exactly one of the two is set.
type Event struct {
	At    time.Time `json:"at"`
	Move  *Move     `json:"move,omitempty"`
	Fault *Fault    `json:"fault,omitempty"`
}

// Events returns the moves since the given time, and the faults that had not ended by then, the oldest first. It has
// one move for each address.
func (t Timeline) Events(since time.Time) []Event {
	moves := make([]Move, len(t.Moves))
	for i, transition := range t.Moves {
		moves[i] = newSingleMove(transition)
	}
	return listEvents(moves, t.Faults, since)
}

// EventsForPeople is Events with each incident once, and with one move for many addresses that have moved together.
func (t Timeline) EventsForPeople(since, now time.Time) []Event {
	return listEvents(GroupMoves(t.Moves), dropRepeatedIncidents(t.Faults, now), since)
}

func listEvents(moves []Move, faults []Fault, since time.Time) []Event {
	events := []Event{}
	for _, f := range faults {
		if f.Until == nil || !f.Until.Before(since) {
			events = append(events, Event{At: f.At, Fault: &f})
		}
	}
	for _, m := range moves {
		if !m.At.Before(since) {
			events = append(events, Event{At: m.At, Move: &m})
		}
	}
	if len(faults) > 0 { // Moves alone stay in the order of the log, whatever the leaders' clocks have said.
		slices.SortStableFunc(events, func(a, b Event) int { return a.At.Compare(b.At) })
	}
	return events
}

// Topic is the part of a member that has failed. One incident causes several findings, which have the same Topic.
type Topic string

// The topics. Each of the operator's own checks is a Topic too.
const (
	TopicBalancer Topic = "balancer" // HAProxy has ended, or hangs
	TopicServers  Topic = "servers"  // requests fail behind HAProxy
	TopicOutside  Topic = "outside"  // clients cannot reach the member
	TopicContact  Topic = "contact"  // the other members cannot reach it
	TopicCloud    Topic = "cloud"    // it cannot write to the cloud
)

// Fault is a finding that a member has recorded for a while, whether it has moved an address or not. In a Timeline it is a whole
// incident, which MergeFaults has made of such records.
type Fault struct {
	At time.Time `json:"at"`
	// NoticedAt is set if the fault is known to have begun at At, and was recorded only later. Otherwise it may have
	// begun before At.
	NoticedAt *time.Time `json:"noticed_at,omitempty"`
	// Until is null while the fault lasts. AtLeast says that nobody saw its end, so that it may have lasted longer.
	Until   *time.Time `json:"until"`
	AtLeast bool       `json:"at_least,omitempty"`
	Code    Code       `json:"code"`
	// Health is HealthDegraded if clients were affected for most of the time, or may have been. Outages are the times
	// at which they were. A member's record has no Outages: it is either an outage as a whole, or none.
	Health  Health `json:"health"`
	Outages []Span `json:"outages,omitempty"`
	// IsUncertain is set in the record of an outage in which the status only said that clients may not be served.
	// MayStand is as in OutageCause.
	IsUncertain bool `json:"uncertain,omitempty"`
	MayStand    bool `json:"may_stand,omitempty"`
	// Member is the name of the faulty member, and SeenBy that of the member that has recorded the fault. Fact is the cause.
	Member string `json:"member"`
	SeenBy string `json:"seen_by,omitempty"`
	Topic  Topic  `json:"topic,omitempty"`
	Fact   string `json:"fact"`
	// IsAboutAll says that all other balancers have had the same fault as Member.
	IsAboutAll bool `json:"all_balancers,omitempty"`
	// CauseKey is equal in records with the same cause. Stored records may lack it.
	CauseKey string `json:"cause_key,omitempty"`
	// PartOf is set in an entry that only repeats an outage for scripts. It is the At of the incident that has this outage.
	PartOf *time.Time `json:"part_of,omitempty"`

	outageEntries []Fault // see WithOutageEntries
}

// Span is a stretch of time.
type Span struct {
	At    time.Time `json:"at"`
	Until time.Time `json:"until"`
	// IsUncertain says that clients may have been served. AtLeast says that buoy has missed the beginning or the end.
	IsUncertain bool `json:"uncertain,omitempty"`
	AtLeast     bool `json:"at_least,omitempty"`
}

// NewFault returns the record that begins when the member seenBy has the finding f. It is no outage, whatever the
// colour of f: only the verdict decides that.
func NewFault(f Finding, seenBy string, now time.Time) Fault {
	key := fmt.Sprint(f.Cause, f.Args) // The output of a check may change while its fault lasts.
	if f.Code == CannotWrite {         // So may the error of the cloud.
		key = fmt.Sprint("all balancers ", f.IsAboutAll)
	}
	return Fault{
		At: now.UTC(), Code: f.Code, Health: HealthWarning, Member: f.Member, SeenBy: seenBy, Topic: f.Topic,
		Fact: oneline.Within(f.describeCause(), MaxRecordedText), CauseKey: key, IsAboutAll: f.IsAboutAll,
	}
}

// AsOutage returns the record f as that of an outage with this cause.
func (f Fault) AsOutage(cause OutageCause) Fault {
	f.Health, f.IsUncertain, f.MayStand = HealthDegraded, !cause.IsCertain, cause.MayStand
	return f
}

// AddRecovery returns the stored faults of the member self after `buoy recover` has removed the lost members. A fault that was lasting
// when the daemon stopped goes on, unless the cluster has had a leader since: lastEntry is the time of the last entry in its log.
func AddRecovery(faults []Fault, self string, lost []Member, lastEntry, now time.Time) []Fault {
	faults = slices.Clone(faults)
	var names []string
	for _, m := range lost {
		names = append(names, m.ID)
		for i, f := range slices.Backward(faults) {
			if f.Member != m.ID || f.Code != NoLeader {
				continue
			}
			if f.AtLeast && f.End(now).After(lastEntry) {
				faults[i].Until = nil
				if f.NoticedAt == nil { // It was recorded only when the election was overdue.
					faults[i].At = f.At.Add(-slowElectionThreshold)
				}
			}
			break
		}
	}
	slices.Sort(names)
	fact := fmt.Sprintf("the cluster was recovered on %s, without %s", self, JoinNames(names, "and"))
	return append(faults, Fault{At: now.UTC(), Until: new(now.UTC()), Code: NoLeader, Health: HealthWarning, Member: self, SeenBy: self, Fact: fact})
}

// End returns when f has ended, or now if it lasts. That is never before its beginning, whatever the clocks have said.
func (f Fault) End(now time.Time) time.Time {
	return f.At.Add(max(cmp.Or(f.Until, &now).Sub(f.At), 0))
}

// Continues reports whether f belongs to the same incident as earlier. Stored records may lack the Topic.
func (f Fault) Continues(earlier Fault) bool {
	gap := SameFaultGap
	if earlier.AtLeast {
		gap += 2 * FaultSaveInterval
	}
	isAdjacent := earlier.Until == nil || (!f.At.Before(earlier.At) && f.At.Sub(*earlier.Until) <= gap)
	isAlike := f.Topic == earlier.Topic
	if f.Topic == "" || earlier.Topic == "" {
		isAlike = f.Fact == earlier.Fact
	}
	return f.Member == earlier.Member && isAlike && isAdjacent
}
