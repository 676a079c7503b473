package ticket

import (
	"errors"
	"sync"
	"testing"
	"time"
)

// TestTicketOutlastsASlowCommit wants a ticket at the first request, whose entry says exactly how long it gives the right to write.
// The next leader knows nothing else about it.
func TestTicketOutlastsASlowCommit(t *testing.T) {
	for _, commitTime := range []time.Duration{Lifetime - minRemainingLifetime, time.Second, 1900 * time.Millisecond} {
		t.Run(commitTime.String(), func(t *testing.T) {
			leading(t, func(t *testing.T, m *machine) {
				var wg sync.WaitGroup
				defer wg.Wait()
				m.disk.Store(int64(commitTime))
				// The second ticket is proposed when the first has been committed too late, or has expired.
				proposedAt := time.Now().Add(min(commitTime, Lifetime))
				check, done, err := m.permit(t.Context(), &wg)
				must(t, err)
				defer done()
				time.Sleep(time.Until(proposedAt.Add(m.replica.State().Ticket.Life - time.Millisecond)))
				must(t, check())
				time.Sleep(time.Millisecond)
				if err := check(); !errors.Is(err, ErrNone) {
					t.Errorf("%v at the end of the logged lifetime, want no ticket", err)
				}
			})
		})
	}
}

func TestLifetimeFollowsTheLastCommit(t *testing.T) {
	leading(t, func(t *testing.T, m *machine) {
		for _, step := range []struct{ commitTime, want time.Duration }{
			{time.Millisecond, Lifetime},
			{time.Second, 3 * time.Second},
			{time.Minute, 12 * time.Second}, // This commit ends long after its caller has given up.
			{time.Millisecond, Lifetime},
		} {
			m.disk.Store(int64(step.commitTime))
			_ = m.replica.Await(t.Context(), m.replica.Raft.Barrier(0), time.Second)
			time.Sleep(2 * time.Minute)
			if got := m.nextLifetime(); got != step.want {
				t.Errorf("after a commit of %v, a ticket lives for %v, want %v", step.commitTime, got, step.want)
			}
		}
	})
}
