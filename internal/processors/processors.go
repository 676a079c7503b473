// Package processors sets how many processors Go's scheduler uses.
//
// The daemon and the bridge run on one processor, which is cheapest at rest. But while a goroutine computes there, the
// scheduler looks at timers and sockets only every 10 ms, so each step of a failover would wait that long.
package processors

import (
	"runtime"
	"sync"
)

// state is shared by the whole process, as the scheduler is.
var state struct {
	sync.Mutex
	base     int // from Set; 0 if it has not been called
	borrowed int
}

// Set makes the scheduler use n processors, besides those that are borrowed.
func Set(n int) {
	state.Lock()
	defer state.Unlock()
	state.base = n
	runtime.GOMAXPROCS(n + state.borrowed)
}

// Borrow adds a processor for a long computation, until giveBack is called. It has no effect in a process that has not
// called Set, and so uses all processors anyway.
func Borrow() (giveBack func()) {
	addBorrowed(1)
	return func() { addBorrowed(-1) }
}

func addBorrowed(n int) {
	state.Lock()
	defer state.Unlock()
	state.borrowed += n
	if state.base > 0 {
		runtime.GOMAXPROCS(state.base + state.borrowed)
	}
}
