package election

import (
	"fmt"
	"time"
)

// Timing holds raft's three timers. Lease <= Heartbeat <= Election always holds, and the timers should be the same on every
// member.
type Timing struct {
	Heartbeat, Election, Lease time.Duration
}

// String returns the form in which members compare their timing.
func (t Timing) String() string {
	return fmt.Sprintf("%v/%v/%v", t.Heartbeat, t.Election, t.Lease)
}

// stepDownLead is how long before the end of Silence a leader that was cut off steps down.
const stepDownLead = 10 * time.Millisecond

// Silence is how long a member may send no heartbeat before others check whether it is lost.
func (t Timing) Silence() time.Duration {
	return max(t.Heartbeat*2/3, t.Lease+stepDownLead)
}

// StepDown is how long a leader stays without an answer from a majority: its lease, and then until just before the others begin
// to replace it. raft also counts the time in which the leader itself did not run. So with the lease alone, a busy machine would
// depose a leader whose silence no other member has noticed.
func (t Timing) StepDown() time.Duration { return min(t.Silence()-stepDownLead, t.Heartbeat) }

// FirstAnswer is how long an answer may take if the connection must be opened first: four round trips, of up to 20 ms
// with lan, and of up to 250 ms with wan.
func (t Timing) FirstAnswer() time.Duration {
	if t.Heartbeat < time.Second {
		return t.Lease
	}
	return 3 * t.Lease
}

// Probe is how long a member has to answer a probe.
func (t Timing) Probe() time.Duration { return max(500*time.Millisecond, t.FirstAnswer()) }

// SuspectProbe is how long one probe of a suspected member waits for the answer.
func (t Timing) SuspectProbe() time.Duration { return t.Lease / 3 }

// campaignStagger is how long each candidate waits for the next better candidate, whose request for votes must arrive first.
// Two candidates that stand at the same time split the votes.
func (t Timing) campaignStagger() time.Duration {
	return max(100*time.Millisecond, t.FirstAnswer()*2/3)
}

// longerHeartbeat returns the heartbeat timeout to advise if elections are frequent: that of a new cluster, or else twice the
// present one, within the limit of buoy.yaml.
func (t Timing) longerHeartbeat() time.Duration {
	return min(max(900*time.Millisecond, 2*t.Heartbeat), 10*time.Second)
}
