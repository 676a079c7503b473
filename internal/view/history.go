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
	At    time.Time   `json:"at"`
	Move  *Transition `json:"move,omitempty"`
	Fault *Fault      `json:"fault,omitempty"`
}

// Events returns the moves since the given time, and the faults that had not ended by then, the oldest first.
func (t Timeline) Events(since time.Time) []Event {
	events := []Event{}
	for _, f := range t.Faults {
		if f.Until == nil || !f.Until.Before(since) {
			events = append(events, Event{At: f.At, Fault: &f})
		}
	}
	for _, m := range t.Moves {
		if !m.At.Before(since) {
			events = append(events, Event{At: m.At, Move: &m})
		}
	}
	if len(t.Faults) > 0 { // Moves alone stay in the order of the log, whatever the leaders' clocks have said.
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
	// NoticedAt is set if the fault is known to have begun at At, and was recorded only later. Otherwise At is when buoy
	// has noticed the fault.
	NoticedAt *time.Time `json:"noticed_at,omitempty"`
	// Until is null while the fault lasts. AtLeast says that nobody saw its end, so that it may have lasted longer.
	Until   *time.Time `json:"until"`
	AtLeast bool       `json:"at_least,omitempty"`
	Code    Code       `json:"code"`
	// Health is HealthDegraded if clients were affected for most of the time. Outages are the times at which they were.
	Health  Health `json:"health"`
	Outages []Span `json:"outages,omitempty"`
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
}

// NewFault returns the Fault that begins when the member seenBy has the finding f.
func NewFault(f Finding, seenBy string, now time.Time) Fault {
	key := fmt.Sprint(f.Cause, f.Args) // The output of a check may change while its fault lasts.
	if f.Code == CannotWrite {         // So may the error of the cloud.
		key = fmt.Sprint("all balancers ", f.IsAboutAll)
	}
	if f.IsUncertain {
		f.Health = HealthWarning // It is not known to be an outage.
	}
	return Fault{
		At: now.UTC(), Code: f.Code, Health: f.Health, Member: f.Member, SeenBy: seenBy, Topic: f.Topic,
		Fact: oneline.Within(f.describeCause(), MaxRecordedText), CauseKey: key, IsAboutAll: f.IsAboutAll,
	}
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

// FormatLength returns how long f has lasted. Of an outage, it returns only for how long clients were affected, without
// the time that the checks have needed afterwards. That is a minimum unless the whole outage is known.
func (f Fault) FormatLength() string {
	if f.Until == nil {
		return "ongoing"
	}
	if f.Health == HealthDegraded && len(f.Outages) > 0 {
		return f.formatOutages()
	}
	return formatDuration(f.End(*f.Until).Sub(f.At), f.AtLeast)
}

// formatOutages returns for how long f has affected clients. f must have an outage.
func (f Fault) formatOutages() string {
	isBeginningKnown := f.NoticedAt != nil && f.Outages[0].At.Equal(f.At)
	// After an election, the address may still be on a lost member until the new leader has noticed that.
	isWhole := len(f.Outages) == 1 && f.Until != nil && !f.Outages[0].Until.Before(*f.Until)
	return formatDuration(f.measureOutages(), f.AtLeast || !isBeginningKnown || !isWhole)
}

// formatDuration returns length for people, after "at least" if it is a minimum.
func formatDuration(length time.Duration, isMinimum bool) string {
	text := FormatMillis(RoundToMillis(length))
	if isMinimum {
		return "at least " + text
	}
	return text
}

// Explain returns the cause of f, and what it has meant for the clients.
func (f Fault) Explain() string {
	switch outage := f.measureOutages(); {
	case outage > 0 && f.Code == NoLeader && f.Health == HealthDegraded: // A node without a leader cannot be sure.
		return f.Fact + ". Clients were probably not served"
	case outage > 0 && f.Code == NoLeader:
		return f.Fact + ". Clients were probably not served for " + f.formatOutages()
	case outage > 0 && f.Health == HealthDegraded && f.Until != nil: // FormatLength says for how long.
		return f.Fact + ". Clients were affected"
	case outage > 0:
		return f.Fact + ". Clients were affected for " + f.formatOutages()
	case f.Code == Bridged:
		return f.Fact + ". The bridge relayed its clients"
	}
	return f.Fact
}

func (f Fault) measureOutages() (total time.Duration) {
	for _, o := range f.Outages {
		total += o.Until.Sub(o.At)
	}
	return total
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
