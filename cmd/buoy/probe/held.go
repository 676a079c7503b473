package probe

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
)

const (
	heldConnections = 5
	byteInterval    = 100 * time.Millisecond
	// silenceTimeout is how long a connection may go without an acknowledgement before it counts as silent. It is longer
	// than TCP's delay before it resends a packet that was lost at the beginning of a move.
	silenceTimeout = 15 * time.Second
)

// connectionOutcomes lists what can happen to a connection that is open when the address moves.
var connectionOutcomes = []struct{ name, meaning string }{
	{"reset", "the new holder gets their packets"},
	{"continues", "the old holder still gets their packets"},
	{"silence", "the cloud or a firewall drops their packets"},
	{"ended", "by the server, before the move was over: it needs a longer timeout for requests"},
}

// holdServiceConnections opens connections through the address, and holds them as [holdConnections] does. It opens none if
// this machine is one of the two or has the address, because the connections might not leave the machine.
func (p *Probe) holdServiceConnections(ctx context.Context) func() map[string]int {
	if p.report.Here != 0 || network.IsOwn(p.options.IP) {
		return func() map[string]int { return nil }
	}
	held, request := p.service.openConnections(ctx)
	return holdConnections(ctx, held, request, p.silenceTimeout)
}

// openConnections opens connections to the service. request is the beginning of a request that never ends, so that the
// service keeps waiting on each connection.
func (s *service) openConnections(ctx context.Context) (held []*net.TCPConn, request string) {
	u, err := url.Parse(s.url)
	if err != nil {
		return nil, ""
	}
	port := "80"
	request = "GET / HTTP/1.1\r\nHost: " + u.Host + "\r\nX-Probe: "
	if u.Scheme == "https" {
		port = "443"
		request = "\x16\x03\x01\x40\x00\x01\x00\x3f\xfc\x03\x03" // the start of a ClientHello of 16 KiB
	}
	for range heldConnections {
		conn, err := s.dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
		if err == nil {
			held = append(held, conn.(*net.TCPConn))
		}
	}
	return held, request
}

// holdConnections sends request on each connection and then a byte every 100 ms, until ctx ends or the connection's outcome
// is clear. Call the returned function when the address has moved; it returns how many connections have each outcome.
func holdConnections(ctx context.Context, held []*net.TCPConn, request string, silenceTimeout time.Duration) func() map[string]int {
	moved, found := make(chan struct{}), make(chan string, len(held))
	for _, c := range held {
		go func() {
			defer func() { _ = c.Close() }()
			found <- awaitOutcome(ctx, c, request, moved, silenceTimeout)
		}()
	}
	return func() map[string]int {
		close(moved)
		count := map[string]int{}
		for range held {
			count[<-found]++
		}
		delete(count, "") // These connections had no outcome when ctx ended.
		return count
	}
}

// awaitOutcome writes to c until its outcome is clear, and returns the outcome's name in connectionOutcomes. It returns ""
// if ctx ends first.
func awaitOutcome(ctx context.Context, c *net.TCPConn, next string, moved <-chan struct{}, silenceTimeout time.Duration) string {
	var sent, sentBeforeMove int // counts of bytes
	var deadline time.Time
	for ; clock.Sleep(ctx, byteInterval) == nil; next = "x" {
		confirmed, ended, err := network.AckedBytes(c)
		if ended {
			return "ended"
		}
		if err == nil {
			_, err = c.Write([]byte(next))
		}
		if err != nil {
			return "reset"
		}
		sent += len(next)
		select {
		case <-moved:
		default:
			continue
		}
		switch {
		case deadline.IsZero():
			sentBeforeMove = sent
			deadline = time.Now().Add(silenceTimeout)
		case confirmed > sentBeforeMove:
			return "continues"
		case time.Now().After(deadline):
			return "silence"
		}
	}
	return ""
}

// describeHeldConnections returns what has happened to the connections that were open during the moves.
func (r *Report) describeHeldConnections() string {
	count, all := map[string]int{}, 0
	for _, m := range r.Moves {
		for name, n := range m.Held {
			count[name] += n
			all += n
		}
	}
	var parts []string
	for _, f := range connectionOutcomes {
		if n := count[f.name]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s (%d of %d): %s", f.name, n, all, f.meaning))
		}
	}
	return cmp.Or(strings.Join(parts, "; "), "not measured: the probe must run on a third machine, and --url must answer")
}
