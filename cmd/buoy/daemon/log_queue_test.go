package daemon

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipe is a log reader that blocks until it is opened.
type pipe struct {
	open chan struct{}
	mu   sync.Mutex
	got  bytes.Buffer
}

func (p *pipe) Write(b []byte) (int, error) {
	<-p.open
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.got.Write(b)
}

func TestUnreadLogDoesNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &pipe{open: make(chan struct{})}
		q := NewLogQueue(out)
		line := strings.Repeat("x", 1000) + "\n"
		const lines = 2 * maxLogQueueSize / 1001
		began := time.Now()
		for range lines {
			if n, err := fmt.Fprint(q, line); n != len(line) || err != nil {
				t.Fatal(n, err)
			}
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("the daemon waited %v", took)
		}
		q.Close()
		if took := time.Since(began); took != logFlushTimeout {
			t.Errorf("at its end the daemon waited %v, want %v", took, logFlushTimeout)
		}
		close(out.open)
		<-q.written
		if got := strings.Count(out.got.String(), line); got+q.lostLines() != lines || got*len(line) != out.got.Len() || q.lostLines() < lines/3 {
			t.Errorf("%d whole lines written in %d bytes, %d counted as lost, of %d", got, out.got.Len(), q.lostLines(), lines)
		}
	})
}

func TestTheLastLinesOfTheLogAreWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		q := NewLogQueue(&out)
		for i := range 1000 {
			fmt.Fprintln(q, i)
		}
		q.Close()
		if !strings.HasSuffix(out.String(), "\n999\n") || q.lostLines() != 0 {
			t.Errorf("the log ends in %q, %d lines lost", out.String()[max(0, out.Len()-20):], q.lostLines())
		}
	})
}
