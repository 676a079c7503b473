package bridge

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// requests sends a request on a new connection every 5 ms until stop is closed. It returns when the answers came, and how
// many requests failed.
func (s *site) requests(stop <-chan struct{}, timeout time.Duration) (answers []time.Time, failed int) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for tick := time.NewTicker(5 * time.Millisecond); ; {
		select {
		case <-stop:
			all.Wait()
			return answers, failed
		case <-tick.C:
		}
		all.Go(func() {
			err := s.client.Do(func() error { return request(timeout) })
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed++
				return
			}
			answers = append(answers, time.Now())
		})
	}
}

// request sends one request on a new connection.
func request(timeout time.Duration) error {
	c, err := net.DialTimeout("tcp", anchor+":80", timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(c, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err == nil {
		resp.Body.Close()
	}
	return err
}
