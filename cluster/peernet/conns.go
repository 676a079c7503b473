package peernet

import (
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	// maxPerSource is how many connections are accepted from one address. Only members get this far, and a member uses fewer
	// than ten.
	maxPerSource = 64
	// streamEndWindow is how far apart two streams may end and still suggest that the peer's process has died. The peer's
	// kernel closes all streams at once, but a busy machine notices that late.
	streamEndWindow = 250 * time.Millisecond
)

// connSet tracks the connections of a port.
type connSet struct {
	maxPerSource int

	mu            sync.Mutex            // also protects conn.streaming
	all           map[*conn]bool        // true once the greeting is finished
	lastStreamEnd map[string]time.Time  // when a raft stream of each peer has last ended
	onLastClosed  func(serverID string) // see OnLastStreamClosed
}

// reserve counts an accepted connection before its greeting. It returns an error if the source has too many connections.
func (s *connSet) reserve(c *conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	fromSource := 0
	for other := range s.all {
		if other.source == c.source {
			fromSource++
		}
	}
	if fromSource >= s.maxPerSource {
		return errors.New("too many connections from this address")
	}
	s.all[c] = false
	return nil
}

// markOpen records that the greeting of c is finished. It adds c if c was dialled, and so has not been reserved.
func (s *connSet) markOpen(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[c] = true
	c.streaming = c.proto == protoRaft && c.source.IsValid()
}

func (s *connSet) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, c)
}

// handleStreamEnd records that the raft stream c has ended. It calls the function given to OnLastStreamClosed if c was the
// peer's last stream and another stream of the peer has ended just before.
func (s *connSet) handleStreamEnd(c *conn) {
	if call := s.recordEnd(c); call != nil {
		call(c.peer)
	}
}

// recordEnd marks the stream c as ended. It returns the callback that is now due, or nil, so that the caller can call it
// without the mutex.
func (s *connSet) recordEnd(c *conn) func(serverID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.streaming {
		return nil
	}
	c.streaming = false
	if c.expired.Load() { // closed by Replace
		return nil
	}
	together := time.Since(s.lastStreamEnd[c.peer]) < streamEndWindow
	maps.DeleteFunc(s.lastStreamEnd, func(_ string, at time.Time) bool { return time.Since(at) >= streamEndWindow })
	s.lastStreamEnd[c.peer] = time.Now()
	if !together || s.countStreams(c.peer) > 0 {
		return nil
	}
	return s.onLastClosed
}

// countStreams returns how many open raft streams the peer has dialled. Streams that this node has dialled do not count:
// raft reads them only after a request, and would notice their end too late. The caller holds the mutex.
func (s *connSet) countStreams(peer string) int {
	n := 0
	for c := range s.all {
		if c.streaming && c.peer == peer {
			n++
		}
	}
	return n
}

// OnLastStreamClosed sets the function that is called after all raft streams from a peer have ended at the same time; nil
// removes the function. f must not block.
//
// The call is only a hint that the peer has died. The end of a single stream is not reported: a leader has two streams to
// each member, but takes seconds to replace a stream that was reset, so a live leader may have just one.
func (p *Port) OnLastStreamClosed(f func(serverID string)) {
	p.conns.mu.Lock()
	defer p.conns.mu.Unlock()
	p.conns.onLastClosed = f
}

// HasStreamFrom reports whether a raft stream from serverID to this node is open.
func (p *Port) HasStreamFrom(serverID string) bool {
	p.conns.mu.Lock()
	defer p.conns.mu.Unlock()
	return p.conns.countStreams(serverID) > 0
}
