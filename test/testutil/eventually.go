package testutil

import (
	"context"
	"errors"
	"time"
)

// Patience is how long a test waits for something that must happen. Its only purpose is to end a test that hangs, so it is long
// enough for a busy machine.
const Patience = 2 * time.Minute

// Eventually pauses for as long as the last check took, or for a fifth of its wait so far, within these limits. So a cheap check
// notices an early change at once, and a long wait leaves the processor to the others.
const (
	shortestPause = 2 * time.Millisecond
	longestPause  = 300 * time.Millisecond
)

// Test is the part of testing.TB that Eventually needs.
type Test interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Condition is a check that Eventually repeats. It is met when it returns true or a nil error. An error should describe what the
// check found instead. The context expires after Patience.
type Condition interface {
	func() bool | func(context.Context) error
}

// Eventually repeats condition until it is met. After Patience it ends the test, with a message that contains what and the last
// error. It can also be called from a t.Cleanup function.
func Eventually[C Condition](t Test, what string, condition C) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	var seen error
	waitsSince := time.Now()
	for ctx.Err() == nil {
		began := time.Now()
		err := check(ctx, condition)
		if err == nil {
			return
		}
		if seen == nil || ctx.Err() == nil { // A check that the deadline has interrupted says less than the one before it.
			seen = err
		}
		time.Sleep(min(max(time.Since(began), time.Since(waitsSince)/5, shortestPause), longestPause))
	}
	t.Fatalf("waited %v for: %s\nlast seen: %v", Patience, what, seen)
}

func check[C Condition](ctx context.Context, condition C) error {
	if look, ok := any(condition).(func(context.Context) error); ok {
		return look(ctx)
	}
	if isMet := any(condition).(func() bool); !isMet() {
		return errors.New("the condition is false")
	}
	return nil
}
