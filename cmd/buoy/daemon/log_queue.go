package daemon

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
)

const (
	maxLogQueueSize = 4 << 20 // bytes
	// logFlushTimeout is the longest wait for the queue to empty when the process exits.
	logFlushTimeout = time.Second
)

// LogQueue writes to standard error without delaying the daemon, even if nothing reads the output. When the queue is
// full, it drops whole entries and counts their lines.
type LogQueue struct {
	out io.Writer

	mu      sync.Mutex
	entries [][]byte
	size    int // the total size of the entries, in bytes
	lost    int // the number of lines that were dropped or could not be written
	ended   bool
	changed *sync.Cond
	written chan struct{} // closed when the queue has ended and is empty
}

// NewLogQueue returns a queue that writes to out until Close.
func NewLogQueue(out io.Writer) *LogQueue {
	q := &LogQueue{out: out, written: make(chan struct{})}
	q.changed = sync.NewCond(&q.mu)
	go q.writeEntries()
	return q
}

// Write queues a copy of p. It never fails and never blocks.
func (q *LogQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended || q.size+len(p) > maxLogQueueSize {
		q.lost += bytes.Count(p, []byte("\n"))
		return len(p), nil
	}
	q.entries = append(q.entries, bytes.Clone(p))
	q.size += len(p)
	q.changed.Signal()
	return len(p), nil
}

// writeEntries writes the queued entries until the queue is closed and empty.
func (q *LogQueue) writeEntries() {
	defer close(q.written)
	for {
		q.mu.Lock()
		for len(q.entries) == 0 && !q.ended {
			q.changed.Wait()
		}
		if len(q.entries) == 0 {
			q.mu.Unlock()
			return
		}
		entry := q.entries[0]
		q.entries = q.entries[1:]
		q.mu.Unlock()
		err := writeEntry(q.out, entry)
		q.mu.Lock()
		q.size -= len(entry)
		if err != nil {
			q.lost += bytes.Count(entry, []byte("\n"))
		}
		q.mu.Unlock()
	}
}

// Close stops accepting entries, and waits at most logFlushTimeout until all are written.
func (q *LogQueue) Close() {
	q.mu.Lock()
	q.ended = true
	q.changed.Signal()
	q.mu.Unlock()
	select {
	case <-q.written:
	case <-time.After(logFlushTimeout):
	}
}

// lostLines returns how many lines of the log were dropped, or could not be written.
func (q *LogQueue) lostLines() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lost
}

// writeEntry writes an entry to out. After a restart of the journal, standard error stays closed, so writeEntry then
// sends the lines to the journal's own socket.
func writeEntry(out io.Writer, entry []byte) error {
	_, err := out.Write(entry)
	if !errors.Is(err, syscall.EPIPE) || !bytes.HasPrefix(entry, []byte("<")) {
		return err
	}
	for line := range bytes.Lines(entry) {
		// Each line has the format of journalWriter: <PRIORITY>TEXT.
		text := string(bytes.TrimSpace(line[len("<0>"):]))
		priority := journal.Priority(line[1] - '0')
		if err := journal.Send(text, priority, map[string]string{"SYSLOG_IDENTIFIER": "buoy"}); err != nil {
			return err
		}
	}
	return nil
}
