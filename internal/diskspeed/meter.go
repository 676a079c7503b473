// Package diskspeed measures how long the writes to a node's data directory take. Elections adapt to that time, and operators
// are warned if it is long.
package diskspeed

import (
	"slices"
	"sync"
	"time"
)

const (
	// slowFsync is the duration of an fsync above which a disk counts as slow.
	slowFsync = 150 * time.Millisecond
	// fsyncsPerWrite is how often bbolt calls fsync in a transaction: for the data, and then for the page that points to it.
	fsyncsPerWrite = 2
	// slowTestsToWarn is how many test writes in a row must be slow. Every disk has a slow moment now and then.
	slowTestsToWarn = 3
	// recentWrites is how many writes WriteTime looks at.
	recentWrites = 3
	// votePartsGap is the longest time between two writes that belong to one vote.
	votePartsGap = time.Millisecond
)

// Kind says what a write is for.
type Kind int

// The kinds of writes. Only one write of each kind may run at a time.
const (
	Test Kind = iota // the periodic test of the disk
	Vote             // a raft term, or a part of a vote
	numKinds
)

// Meter measures writes. The zero value is ready for use, and it is safe for concurrent use.
type Meter struct {
	mu            sync.Mutex
	runningSince  [numKinds]time.Time // zero if no write of that kind is running
	recent        []time.Duration     // the durations of the last recentWrites writes
	voteWrittenAt time.Time           // when the last write of the kind Vote ended
	slowTests     int                 // in a row
	onWrite       func()
}

// OnWrite makes the Meter call notify after each write, in the goroutine that has written.
func (m *Meter) OnWrite(notify func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.onWrite = notify
}

// Measure calls write, which must be one bbolt transaction, and returns its error.
func (m *Meter) Measure(kind Kind, write func() error) error {
	m.mu.Lock()
	m.runningSince[kind] = time.Now()
	m.mu.Unlock()

	err := write()

	if notify := m.finishWrite(kind); notify != nil {
		notify()
	}
	return err
}

// finishWrite records the duration of the running write of that kind, and returns the function that was given to OnWrite.
func (m *Meter) finishWrite(kind Kind) (notify func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	took := time.Since(m.runningSince[kind])
	m.recent = append(m.recent[max(0, len(m.recent)-recentWrites+1):], took)
	m.runningSince[kind] = time.Time{}
	switch {
	case kind == Vote:
		m.voteWrittenAt = time.Now()
	case took/fsyncsPerWrite > slowFsync:
		m.slowTests++
	default:
		m.slowTests = 0
	}
	return m.onWrite
}

// WriteTime returns the median duration of the last few writes, or 0 before the first write. A single write says little, because
// it may have waited for another write.
func (m *Meter) WriteTime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.recent) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(m.recent))[(len(m.recent)-1)/2]
}

// LatestWriteTime returns how long the last write took, or for how long an unfinished write has been running if that is longer.
func (m *Meter) LatestWriteTime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	var longest time.Duration
	if len(m.recent) > 0 {
		longest = m.recent[len(m.recent)-1]
	}
	for _, since := range m.runningSince {
		if !since.IsZero() {
			longest = max(longest, time.Since(since))
		}
	}
	return longest
}

// IsStoringVote reports whether a write of the kind Vote is running, or has just ended and may be followed by another.
func (m *Meter) IsStoringVote() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.runningSince[Vote].IsZero() || time.Since(m.voteWrittenAt) < votePartsGap
}

// staysSlow reports whether the last slowTestsToWarn test writes were all slow.
func (m *Meter) staysSlow() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.slowTests >= slowTestsToWarn
}
