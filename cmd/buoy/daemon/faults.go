package daemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/events"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// faultSaveDelay keeps the write of the record away from the failover that a fault causes, which needs the disk.
	faultSaveDelay = 2 * time.Second
	// lastSaveTimeout is how long a daemon that stops waits for that write.
	lastSaveTimeout = 250 * time.Millisecond
	// othersFaultsLifetime is how long the records of the other members are used, and othersFaultsTimeout how long they may take.
	othersFaultsLifetime = 2 * time.Second
	othersFaultsTimeout  = 500 * time.Millisecond
)

// faultStore keeps this node's record of faults on its disk, and joins it with those of the other members.
type faultStore struct {
	own   *events.FaultRecord
	dir   *datadir.Dir
	fetch func(ctx context.Context, id, address string) ([]view.Fault, error)
	log   hclog.Logger

	mu        sync.Mutex              // held while the others are asked
	others    map[string][]view.Fault // the last answer of each member, by its name
	fetchedAt time.Time
}

// openDataDir opens the data directory, and stores a gap since the last write to it. Opening writes too, so after a
// start that fails, or a command that is refused, nobody could tell any more when the last daemon stopped.
func openDataDir(cfg *config.Config) (*datadir.Dir, error) {
	lastWrite := findLastWrite(cfg.Node.DataDir)
	dir, err := datadir.Open(cfg.Node.DataDir, cfg.Cluster, cfg.Node.ID)
	if err != nil {
		return nil, err
	}
	var past []view.Fault
	if dir.ReadFaults(&past) == nil { // openFaultStore reports a damaged record.
		_ = dir.WriteFaults(view.AddGap(past, dir.Name, lastWrite, time.Now())) // The check of the disk warns.
	}
	return dir, nil
}

// openFaultStore reads the stored record, and adds the gap since lastWrite, which openDataDir may not have been able to
// store. A damaged record is dropped, because nothing depends on it.
func openFaultStore(dir *datadir.Dir, lastWrite time.Time, log hclog.Logger) *faultStore {
	var past []view.Fault
	if err := dir.ReadFaults(&past); err != nil {
		log.Warn("cannot read the history of faults, starting a new one", "error", err)
		past = nil
	}
	if !lastWrite.IsZero() || len(past) == 0 {
		past = view.AddGap(past, dir.Name, lastWrite, time.Now())
	}
	return &faultStore{own: events.NewFaultRecord(past), dir: dir, log: log, others: map[string][]view.Fault{}}
}

// recordRecovery adds to the stored record that `buoy recover` has removed the lost members. See view.AddRecovery.
func recordRecovery(dir *datadir.Dir, lost []view.Member, lastEntry time.Time) error {
	var past []view.Fault
	if err := dir.ReadFaults(&past); err != nil {
		return err
	}
	for _, gap := range slices.Backward(past) { // The command may have taken long since it has stored the last gap.
		if gap.Code == view.NotRunning {
			past = view.AddGap(past, dir.Name, gap.End(time.Time{}), time.Now())
			break
		}
	}
	if len(lost) > 0 {
		past = view.AddRecovery(past, dir.Name, lost, lastEntry, time.Now())
	}
	return dir.WriteFaults(past)
}

// saveChanges stores the record after each change, until ctx ends. A fault that lasts is stored as it has lasted so far.
func (s *faultStore) saveChanges(ctx context.Context) {
	for ctx.Err() == nil {
		var due <-chan time.Time
		if slices.ContainsFunc(s.own.List(), func(f view.Fault) bool { return f.Until == nil }) {
			due = time.After(view.FaultSaveInterval)
		}
		select {
		case <-due: // A fault has become longer.
		case <-s.own.Changed():
			_ = clock.Sleep(ctx, faultSaveDelay) // A daemon that stops stores the record at once.
		case <-ctx.Done():
			if len(s.own.Changed()) == 0 && due == nil {
				return
			}
		}
		s.save(ctx)
	}
}

// save stores the record. A disk that hangs must not keep the daemon from ending, so the write then ends with the process.
func (s *faultStore) save(ctx context.Context) {
	saved := make(chan struct{})
	go func() {
		defer close(saved)
		if err := s.dir.WriteFaults(view.EndRecords(s.own.List(), time.Now())); err != nil {
			s.log.Debug("cannot store the record of faults", "error", err) // The check of the disk warns.
		}
	}()
	select {
	case <-saved:
		return
	case <-ctx.Done():
	}
	select {
	case <-saved:
	case <-time.After(lastSaveTimeout):
	}
}

// collect returns the faults that this node and the other members in s have seen. Of a member that does not answer, it has what
// that member has last said.
func (s *faultStore) collect(ctx context.Context, status view.Status) []view.Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.fetchedAt) >= othersFaultsLifetime {
		s.fetchOthers(ctx, status)
	}
	return view.MergeFaults(status.Time, append(slices.Collect(maps.Values(s.others)), s.own.List())...)
}

// fetchOthers replaces s.others. The caller has the lock.
func (s *faultStore) fetchOthers(ctx context.Context, status view.Status) {
	members := slices.DeleteFunc(slices.Clone(status.Members), func(m view.Member) bool { return m.ID == status.Self })
	ctx, cancel := context.WithTimeout(ctx, othersFaultsTimeout)
	defer cancel()
	answers, now := make([][]view.Fault, len(members)), time.Now()
	var all sync.WaitGroup
	for i, m := range members {
		// Without an answer, the time since the last one is like a gap: nobody learns what the member has seen in it.
		last, hasAnswered := s.others[m.ID]
		answeredAt := s.fetchedAt
		if !hasAnswered {
			answeredAt = time.Time{}
		}
		answers[i] = view.AddGap(view.EndRecords(last, answeredAt), m.ID, answeredAt, now)
		if m.State == view.StateUnreachable {
			continue
		}
		all.Go(func() {
			if theirs, err := s.fetch(ctx, "", m.Address); err == nil {
				answers[i] = theirs
			}
		})
	}
	all.Wait()
	s.others, s.fetchedAt = map[string][]view.Fault{}, time.Now()
	for i, m := range members {
		s.others[m.ID] = answers[i]
	}
}
