package fsm

import "time"

// Command is one change of State, with exactly one field set. A member skips a command that its
// version does not know, with a warning, so that versions N-1 and N can share a cluster.
type Command struct {
	// Found names the cluster; only the first one counts.
	Found *Found `json:"found,omitempty"`
	// Member adds or replaces a member's entry.
	Member *Member `json:"member,omitempty"`
	// Remove deletes a member's entry for good.
	Remove *Remove `json:"remove,omitempty"`
	// Report replaces a member's report unless it is older than the one stored.
	Report *Report `json:"report,omitempty"`
	// Ticket takes the right to write to the cloud.
	Ticket *Ticket `json:"ticket,omitempty"`
	// Release returns the ticket with this Epoch, Node and Seq.
	Release *Ticket `json:"release,omitempty"`
	// Claim records the holder of a floating IP.
	Claim *Holding `json:"claim,omitempty"`
	// Handover announces a move before its ticket.
	Handover *Handover `json:"handover,omitempty"`
	// Transition appends to the history.
	Transition *Transition `json:"transition,omitempty"`
	// Refusal records that the cloud refuses an address for a member, or withdraws such a record.
	Refusal *Refusal `json:"refusal,omitempty"`
	// Leads names the new leader. It ends State.Pinned unless that is the same member.
	Leads *Leads `json:"leads,omitempty"`
	// Drain takes a member out of service; a new drain replaces the old one.
	Drain *Drain `json:"drain,omitempty"`
	// Undrain ends a member's drain.
	Undrain *Undrain `json:"undrain,omitempty"`
	// Absence replaces how long a member has not answered.
	Absence *Absence `json:"absence,omitempty"`
	// Pause forbids all writes to the cloud; the first of several counts.
	Pause *Pause `json:"pause,omitempty"`
	// Resume ends a pause.
	Resume *Resume `json:"resume,omitempty"`
	// Demand replaces which backends clients use.
	Demand *Demand `json:"demand,omitempty"`
	// FailedTrial replaces the failure that has followed an address.
	FailedTrial *FailedTrial `json:"failed_trial,omitempty"`
	// Excuse replaces or ends what an operator has accepted at a member.
	Excuse *Excuse `json:"excuse,omitempty"`
	// Proof replaces or deletes the record that a probe from outside has worked.
	Proof *Proof `json:"proof,omitempty"`
}

// Resume ends State.Paused, if there is a pause.
type Resume struct{}

// Found names a new cluster.
type Found struct {
	ClusterID string `json:"cluster_id"`
}

// Remove deletes a member that has left the raft configuration.
type Remove struct {
	Member string `json:"member"`
}

// Leads is committed by a leader at the start of its term if State.Pinned names another member.
type Leads struct {
	Member string `json:"member"`
}

// Absence is how long a member has not answered; 0 if it answers.
type Absence struct {
	Member string        `json:"member"`
	Time   time.Duration `json:"time"`
	// Removal says that the member is removed because of that: see State.Absentees.
	Removal bool `json:"removal,omitempty"`
}

// Undrain ends the drain of a member, if there is one.
type Undrain struct {
	Member string `json:"member"`
	// Until, unless zero, is the Until of the drain to end: an expired drain must not end the one
	// that has just replaced it.
	Until time.Time `json:"until,omitzero"`
}
