package ticket

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// StoreTimes notes when this node stored the entries whose age matters. It is safe for concurrent use.
type StoreTimes struct {
	boot string // identifies this process
	// stored and applied are the indexes of the newest commands.
	stored, applied atomic.Uint64

	mu sync.Mutex
	// foreignStoredAt is when the newest ticket of another process was stored. For a ticket found on disk that is the start
	// of the process, and for a ticket in a snapshot the time of installation. It never goes back, even if the entry is
	// truncated.
	foreignStoredAt     time.Time
	silentOrderStoredAt time.Time // when the newest order with a silent former holder was stored
}

// NewStoreTimes returns the StoreTimes of a process that starts now. boot identifies the process.
func NewStoreTimes(boot string) *StoreTimes {
	return &StoreTimes{boot: boot, foreignStoredAt: time.Now()}
}

// WrapLogStore wraps l, so that s learns when entries are stored. The result must be the outermost LogStore.
func (s *StoreTimes) WrapLogStore(l raft.LogStore) raft.LogStore { return &logStore{l, s} }

// noteCommand records that c was stored at now, if its age matters.
func (s *StoreTimes) noteCommand(c fsm.Command, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Ticket != nil && c.Ticket.Boot != s.boot {
		s.foreignStoredAt = now
	}
	for _, order := range c.Ticket.ListOrders() {
		if order.Silent {
			s.silentOrderStoredAt = now
		}
	}
}

// Restored notes that a snapshot has replaced the log.
func (s *StoreTimes) Restored() {
	s.mu.Lock()
	s.foreignStoredAt = time.Now()
	s.mu.Unlock()
	s.applied.Store(s.stored.Load())
}

// Stored notes the index of the newest command on disk.
func (s *StoreTimes) Stored(index uint64) { s.stored.Store(index) }

// Applied notes the index of the newest command that the state machine has applied.
func (s *StoreTimes) Applied(index uint64) { s.applied.Store(index) }

// AppliedAll reports whether the state machine has applied all commands on disk.
func (s *StoreTimes) AppliedAll() bool { return s.applied.Load() >= s.stored.Load() }

// foreignTicketStoredAt returns when the newest ticket of another process was stored.
func (s *StoreTimes) foreignTicketStoredAt() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.foreignStoredAt
}

// SinceSilentOrder returns how long ago the newest order was stored whose former holder did not answer.
func (s *StoreTimes) SinceSilentOrder() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.silentOrderStoredAt)
}

// logStore reports to StoreTimes what it has stored. A node stores an entry before it acknowledges or applies the entry. So
// a new leader's wait, which counts from the time of storing, covers every ticket of the former leader.
type logStore struct {
	raft.LogStore
	storeTimes *StoreTimes
}

func (s *logStore) StoreLog(l *raft.Log) error {
	return s.StoreLogs([]*raft.Log{l})
}

func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	now := time.Now() //lab:stored-at
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		s.storeTimes.Stored(l.Index)
		// An entry that this version cannot read gives no node a ticket.
		if c, err := fsm.DecodeCommand(l.Data); err == nil {
			s.storeTimes.noteCommand(c, now)
		}
	}
	return nil
}
