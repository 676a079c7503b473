package public

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	requestInterval = 100 * time.Millisecond
	requestTimeout  = 900 * time.Millisecond // less than the time after which TCP tries again
	// clientPort is not the port of the health check. The site speaks plain HTTP there too.
	clientPort = 443
	// firstClientPort is where the client's own ports begin.
	firstClientPort = 10000
)

// client asks for a page ten or twenty times a second, each time on a new connection.
type client struct {
	mu     sync.Mutex
	served []time.Time // when the requests began that got an answer, in any order
}

// startClient starts a client, and another one that keeps a single connection open. A firewall lets that connection live,
// which must not hide the fault.
func (s *site) startClient() *client {
	c := &client{}
	interval := requestInterval
	if s.Pair {
		interval = pairRequestInterval
	}
	s.wg.Go(func() {
		for clock.Sleep(s.ctx, interval) == nil {
			s.wg.Go(func() { c.request(s) })
		}
	})
	s.wg.Go(func() {
		conn, err := s.dial(requestTimeout)
		if err != nil {
			return // The other client shows that.
		}
		defer conn.Close()
		for get(conn, "keep-alive") == nil && clock.Sleep(s.ctx, 5*requestInterval) == nil {
			continue
		}
	})
	return c
}

func (c *client) request(s *site) {
	began := time.Now()
	conn, err := s.dial(requestTimeout)
	if err != nil {
		return
	}
	defer conn.Close()
	if get(conn, "close") == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.served = append(c.served, began)
	}
}

// dial connects from the internet to the last floating IP.
func (s *site) dial(timeout time.Duration) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	addresses := s.addresses()
	// No port is used twice. The router would send the connection to where it has sent the last one from that port.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: firstClientPort + int(s.connections.Add(1))}}
	err = s.internet.Do(func() (err error) {
		conn, err = dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(addresses[len(addresses)-1], clientPort).String())
		return err
	})
	return conn, err
}

func get(conn net.Conn, connection string) error {
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: lab\r\nConnection: %s\r\n\r\n", connection); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", answer.Status)
	}
	return nil
}

// outage returns the longest time without an answer from the time from to the time to, and whether it lasted until the end.
func (c *client) outage(from, to time.Time) (longest time.Duration, lasts bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.SortFunc(c.served, time.Time.Compare)
	last := from
	for _, at := range c.served {
		if at.After(from) {
			longest, last = max(longest, at.Sub(last)), at
		}
	}
	return longest, to.Sub(last) > 3*time.Second
}

// flood opens connections faster than HAProxy accepts them, until the site is closed.
func (s *site) flood() {
	s.wg.Go(func() {
		for clock.Sleep(s.ctx, requestInterval/3) == nil {
			s.wg.Go(func() {
				if conn, err := s.dial(requestTimeout); err == nil {
					conn.Close()
				}
			})
		}
	})
}
