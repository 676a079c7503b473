package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// changing is a node whose holder, history and time change.
type changing struct {
	fakeNode
	holder atomic.Pointer[string]
	moves  atomic.Int32
	asked  atomic.Int32
}

func newChanging() *changing {
	n := &changing{status: viewtest.Full().Diagnosis}
	n.holder.Store(new("lb1"))
	return n
}

func (c *changing) Status(ctx context.Context) view.Diagnosis {
	c.asked.Add(1)
	s := viewtest.Full()
	s.Time, s.Raft.LastContactMS = time.Now(), new(time.Now().UnixMilli())
	s.Addresses[0].Holder = *c.holder.Load()
	if ctx.Err() != nil {
		s.Addresses[0].Holder = "unknown: the request was cancelled"
	}
	return s.Diagnosis
}

func (c *changing) Timeline(context.Context, view.Status) view.Timeline {
	return view.Timeline{Moves: c.History()}
}

func (c *changing) History() []view.Transition { return make([]view.Transition, c.moves.Load()) }

// events is a stream of events.
type events struct{ *bufio.Reader }

func listen(t *testing.T, p *pipes) events {
	t.Helper()
	resp, err := http.ReadResponse(sendRaw(t, p, "GET /events HTTP/1.1\r\nHost: buoy\r\n\r\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || got != "text/event-stream" {
		t.Fatalf("%s, %s", resp.Status, got)
	}
	return events{bufio.NewReader(resp.Body)}
}

// next returns the holder in the next event, "alive" for an event without a change, "" at the end.
func (e events) next(t *testing.T) string {
	t.Helper()
	holder := ""
	for {
		line, err := e.ReadString('\n')
		data, isData := strings.CutPrefix(line, "data: ")
		switch {
		case err != nil:
			return ""
		case line == "\n":
			return holder
		case line == "event: alive\n":
			holder = "alive"
		case isData:
			var s view.Status
			if err := json.Unmarshal([]byte(data), &s); err != nil {
				t.Fatal(err)
			}
			holder = s.Addresses[0].Holder
		}
	}
}

// TestEventsReportChanges: the state is sent at once and soon after each change; passing time is no change.
func TestEventsReportChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newChanging()
		stream := listen(t, serve(t, api.PublicHandler(node)))
		begun := time.Now()
		for _, want := range []struct {
			holder string
			moves  int32
			within time.Duration
		}{
			{"lb1", 0, 0},
			{"alive", 0, 5 * time.Second},
			{"lb2", 0, time.Second},
			{"lb2", 1, time.Second}, // the history follows
			{"alive", 1, 5 * time.Second},
		} {
			node.moves.Store(want.moves)
			if want.holder != "alive" {
				node.holder.Store(&want.holder)
			}
			if got, took := stream.next(t), time.Since(begun); got != want.holder || took > want.within {
				t.Fatalf("%q after %v, want %q within %v", got, took, want.holder, want.within)
			}
			begun = time.Now()
		}
	})
}

// TestEventsShareOneSnapshot: the cluster is not asked without a listener, nor more often for many than for one.
// One listener too many gets an error.
func TestEventsShareOneSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newChanging()
		p := serve(t, api.PublicHandler(node))
		time.Sleep(time.Hour)
		if n := node.asked.Load(); n > 0 {
			t.Errorf("asked %d times without a listener", n)
		}
		for range 32 {
			go func(e events) {
				for e.next(t) != "" {
				}
			}(listen(t, p))
		}
		time.Sleep(10 * time.Second)
		if n := node.asked.Load(); n < 10 || n > 21 {
			t.Errorf("asked %d times in 10 s", n)
		}
		resp, err := http.ReadResponse(sendRaw(t, p, "GET /events HTTP/1.1\r\nHost: buoy\r\n\r\n"), nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("one listener too many: %s", resp.Status)
		}
	})
}

// TestEventsSlowReader: a client that does not read is disconnected, and delays no other.
func TestEventsSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newChanging()
		p := serve(t, api.PublicHandler(node))
		slow, quick := listen(t, p), listen(t, p)
		for i := range 20 {
			holder := fmt.Sprintf("lb%d", i)
			node.holder.Store(&holder)
			begun := time.Now()
			for got := ""; got != holder; {
				if got = quick.next(t); got == "" {
					t.Fatal("the stream has ended")
				}
			}
			if took := time.Since(begun); took > time.Second {
				t.Errorf("waited %v for %s", took, holder)
			}
		}
		for range 20 {
			if slow.next(t) == "" {
				return
			}
		}
		t.Error("the slow reader's stream goes on")
	})
}

// TestPageAfterACancelledRequest: the snapshot of a cancelled request is complete, since other clients get it too.
func TestPageAfterACancelledRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := api.PublicHandler(newChanging())
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for _, ctx := range []context.Context{gone, t.Context()} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/", nil))
			if body := w.Body.String(); !strings.Contains(body, "203.0.113.10 is on lb1") {
				t.Errorf("the page says\n%s", body)
			}
		}
	})
}
