package fsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotVersion rises when an older version could not read a snapshot.
const snapshotVersion = 1

// MaxSnapshot is the maximum size of a snapshot that Restore reads, in bytes. A typical snapshot has about ten kilobytes.
const MaxSnapshot = 4 << 20

// FSM implements raft.FSM: it holds the State, and applies Commands to it. It is safe for concurrent use.
type FSM struct {
	// Stored is the index of the last entry that was already in the log when this process started. Entries up to that index
	// get no Receipt. Set it before the first entry is applied.
	Stored uint64
	// Clean, unless it is nil, may change the texts of each *Command and *State that has been decoded. Set it before
	// the first entry is applied.
	Clean func(decoded any)

	mu    sync.RWMutex
	state State
	// shared is the copy that State returns. It is nil after each change of state.
	shared *State
}

var _ raft.FSM = (*FSM)(nil)

// New returns the FSM of a node without a cluster.
func New() *FSM {
	f := &FSM{}
	f.state.initMaps()
	return f
}

// State returns the replicated state, which later entries do not change. All callers share one copy until the next
// entry, so they must not change it either: see State.Clone.
func (f *FSM) State() State {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared == nil {
		f.shared = new(f.state.Clone())
	}
	return *f.shared
}

// Address returns the address of the member with this ID, or "" if there is none.
func (f *FSM) Address(id string) string {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Members[id].Address
}

// Demand returns which backends clients use. The caller must not change the result.
func (f *FSM) Demand() Demand {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Demand
}

// IsStandby reports whether addresses have holders, and none of them is at the member with this ID or on its way there.
func (f *FSM) IsStandby(id string) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, c := range f.state.Claims {
		if c.Holder == id {
			return false
		}
	}
	for _, o := range f.state.Orders {
		if o.To == id {
			return false
		}
	}
	return len(f.state.Claims) > 0
}

// Name returns the name of the member with this ID, or "" if there is none.
func (f *FSM) Name(id string) string {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Members[id].Name
}

// IsPaused reports whether there is a pause.
func (f *FSM) IsPaused() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Paused != nil
}

// ClusterID returns State.ClusterID.
func (f *FSM) ClusterID() string {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.ClusterID
}

// Apply applies an entry without recording when it was received. See ApplyAt.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyAt(l, time.Time{}) }

// ApplyAt changes State by one committed entry and returns an Applied. It skips an entry that this version cannot read,
// with a warning: a newer member may have written it.
func (f *FSM) ApplyAt(l *raft.Log, now time.Time) any {
	c, err := DecodeCommand(l.Data)
	if err != nil {
		return appliedWithWarning("entry %d skipped: %v", l.Index, err)
	}
	if f.Clean != nil {
		f.Clean(&c)
	}
	if l.Index > f.Stored {
		c.setReceivedAt(now)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shared = nil
	return f.state.Apply(c, l.Term)
}

// snapshot is an encoded State: {"v":1,"state":{...}}.
type snapshot struct {
	V     int    `json:"v"`
	State *State `json:"state"`
}

// Snapshot returns a copy of State that Persist can write while Apply goes on.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	s := f.State()
	return snapshot{snapshotVersion, &s}, nil
}

// Persist writes the snapshot to sink, or cancels it.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	return nil
}

// Release does nothing: a snapshot holds no resources.
func (s snapshot) Release() {}

// Restore replaces State by a snapshot, which the caller closes. On an error, such as a newer version,
// State stays as it is.
func (f *FSM) Restore(in io.ReadCloser) error {
	var s snapshot
	b, err := io.ReadAll(io.LimitReader(in, MaxSnapshot+1))
	if err == nil {
		err = decodeVersioned(b, MaxSnapshot, snapshotVersion, &s)
	}
	if err == nil && s.State == nil {
		err = errors.New("no state in it")
	}
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	if f.Clean != nil {
		f.Clean(s.State)
	}
	s.State.initMaps()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state, f.shared = *s.State, nil
	return nil
}
