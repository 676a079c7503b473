package layer2

import (
	"sync"
	"time"
)

// Each address asks the same questions about this machine, several times in a move and at each renewal. The answers
// take longer with each address. So the addresses share a look at the machine for a few milliseconds.

// lookAgePerAddress is how much longer a look counts as recent for each floating IP after the first. The looks then
// take the same small part of the time with any number of addresses.
const lookAgePerAddress = 100 * time.Microsecond

// maxLookAge returns for how long a look at this machine counts as recent. With one floating IP, none does.
func (l *link) maxLookAge() time.Duration { return time.Duration(len(l.ips)-1) * lookAgePerAddress }

// recentLook is the last result of a look at this machine. It is safe for concurrent use.
type recentLook[T any] struct {
	mu       sync.Mutex
	last     T
	lookedAt time.Time
}

// get returns the last result, unless that is maxAge old. It then calls look. The caller must not change the result.
func (r *recentLook[T]) get(maxAge time.Duration, look func() T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lookedAt) >= maxAge {
		r.last = look()
		r.lookedAt = time.Now()
	}
	return r.last
}
