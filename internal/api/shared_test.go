package api_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// countingNode is a node whose term is the number of queries that have begun.
type countingNode struct {
	fakeNode
	addresses int
	delay     time.Duration // of each query
	queries   atomic.Uint64
}

func (n *countingNode) Status(context.Context) view.Diagnosis { return n.View() }

func (n *countingNode) View() view.Diagnosis {
	status := viewtest.Full()
	status.Raft.Term = n.queries.Add(1)
	for len(status.Addresses) < n.addresses {
		next := status.Addresses[len(status.Addresses)-1]
		next.IP = next.IP.Next()
		status.Addresses = append(status.Addresses, next)
	}
	time.Sleep(n.delay)
	return status.Diagnosis
}

// listeners are the handlers of one daemon.
type listeners struct{ public, socket, members, metrics http.Handler }

func newListeners(node *countingNode) listeners {
	viewer := api.Share(node)
	return listeners{
		public: api.PublicHandler(viewer), socket: api.LocalHandler(viewer, node),
		members: api.PeerHandler(node, viewer, callerLB2), metrics: api.NewMetrics("web", "lb1").Handler(viewer),
	}
}

// askHandler returns the answer to a request. headers are pairs of a name and a value.
func askHandler(handler http.Handler, method, path string, headers ...string) *httptest.ResponseRecorder {
	request, answer := httptest.NewRequest(method, path, strings.NewReader("{}")), httptest.NewRecorder()
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	handler.ServeHTTP(answer, request)
	return answer
}

// readQueryNumber returns from which query of a countingNode the status at path comes.
func readQueryNumber(t *testing.T, handler http.Handler, path string) uint64 {
	t.Helper()
	var status view.Status
	if err := json.Unmarshal(askHandler(handler, "GET", path).Body.Bytes(), &status); err != nil {
		t.Error(err)
	}
	return status.Raft.Term
}

// TestCommandsGetAStateFromAfterTheirRequest: that holds although they share queries, and although a query waits for a
// silent member. No command waits for the end of an earlier query.
func TestCommandsGetAStateFromAfterTheirRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &countingNode{addresses: 256, delay: 1500 * time.Millisecond}
		handlers := newListeners(node)
		for _, handler := range []http.Handler{handlers.socket, handlers.members} {
			readQueryNumber(t, handler, "/status")
			before := node.queries.Load()
			var readers sync.WaitGroup
			for range 100 {
				readers.Go(func() {
					last, began := node.queries.Load(), time.Now()
					if got := readQueryNumber(t, handler, "/status"); got <= last {
						t.Errorf("the answer is from query %d, and query %d had begun before the request", got, last)
					}
					if waited := time.Since(began) - node.delay; waited > 100*time.Millisecond {
						t.Errorf("a request has waited %v for its query", waited)
					}
				})
				time.Sleep(5 * time.Millisecond)
			}
			readers.Wait()
			if queries := node.queries.Load() - before; queries > 10 {
				t.Errorf("%d queries in half a second", queries)
			}
		}
	})
}

func TestMasterIsNeverKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &fakeNode{status: viewtest.Full().Diagnosis}
		handler := api.PublicHandler(node)
		askHandler(handler, "GET", "/")
		if code := askHandler(handler, "GET", "/master").Code; code != http.StatusOK {
			t.Errorf("on the holder: %d", code)
		}
		node.status = viewtest.Full().Diagnosis
		node.status.Members[0].State = view.StateFault
		if code := askHandler(handler, "GET", "/master").Code; code != http.StatusServiceUnavailable {
			t.Errorf("in FAULT: %d", code)
		}
	})
}

// TestRecentSnapshotEndsWithACommand: watchers on all listeners share one query, but it hides no command from them.
func TestRecentSnapshotEndsWithACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &countingNode{addresses: 256}
		handlers := newListeners(node)
		readQueryNumber(t, handlers.public, "/status")
		for name, end := range map[string]func(){
			"half a second":               func() { time.Sleep(time.Second / 2) },
			"a command":                   func() { askHandler(handlers.socket, "POST", "/pause") },
			"a reload":                    func() { askHandler(handlers.socket, "POST", "/reload") },
			"a command on another member": func() { askHandler(handlers.members, "POST", "/peer/pause") },
		} {
			askHandler(handlers.metrics, "GET", "/metrics")
			before := node.queries.Load()
			end()
			for range 3 {
				for _, path := range []string{"/", "/status", "/timeline"} {
					askHandler(handlers.public, "GET", path)
				}
				askHandler(handlers.socket, "GET", "/status?recent")
				askHandler(handlers.metrics, "GET", "/metrics")
			}
			if queries := node.queries.Load() - before; queries != 2 {
				t.Errorf("after %s: %d queries, want one for the leader's view and one for the metrics", name, queries)
			}
		}
	})
}

func TestRecentSnapshotIsNotOlderThanWhatACommandHasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handlers := newListeners(&countingNode{addresses: 1})
		readQueryNumber(t, handlers.public, "/status")
		seen := readQueryNumber(t, handlers.socket, "/status") // as when `buoy transfer` waits for the move
		if shown := readQueryNumber(t, handlers.public, "/status"); shown < seen {
			t.Errorf("the command has seen the state %d, and the read-only port then shows %d", seen, shown)
		}
	})
}

func TestScrapersGetTheirOwnEncoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := newListeners(&countingNode{addresses: 256}).metrics
		for _, encoding := range []string{"", "gzip", "", "gzip"} {
			answer := askHandler(metrics, "GET", "/metrics", "Accept-Encoding", encoding)
			isPlain := strings.Contains(answer.Body.String(), "# HELP buoy_address_held")
			if got := answer.Header().Get("Content-Encoding"); got != encoding || isPlain != (encoding == "") {
				t.Errorf("asked for %q, and got %q; plain text: %v", encoding, got, isPlain)
			}
		}
	})
}
