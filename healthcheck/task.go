package healthcheck

import (
	"context"
	"time"
)

// task is work that outlasts the check that has started it. Its result is valid once done is closed.
type task[T any] struct {
	cancel context.CancelFunc
	done   chan struct{}
	result T
}

// startTask runs work in a goroutine, until timeout has passed or stop is called. The end of ctx does not end it.
func startTask[T any](ctx context.Context, timeout time.Duration, work func(context.Context) T) *task[T] {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	t := &task[T]{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		defer cancel()
		t.result = work(ctx)
	}()
	return t
}

// stop ends the task, and waits for its goroutine. t may be nil.
func (t *task[T]) stop() {
	if t != nil {
		t.cancel()
		<-t.done
	}
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
