package api_test

import (
	"context"
	"io"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
)

// TestBridgeReports: the daemon gets each state of the bridge at once, and notices the end of the connection.
func TestBridgeReports(t *testing.T) {
	node := &fakeNode{bridges: make(chan *fsm.Bridge)}
	local := localOf(t, node)
	ctx, cancel := context.WithCancel(t.Context())
	states, done := make(chan fsm.Bridge), make(chan error, 1)
	go func() { done <- local.Bridge(ctx, states) }()
	for _, s := range []fsm.Bridge{{Ready: true}, {Ready: true, Serving: true, Target: "lb2", Connections: 214}} {
		states <- s
		if got := <-node.bridges; got == nil || !reflect.DeepEqual(*got, s) {
			t.Errorf("got %+v, want %+v", got, s)
		}
	}
	cancel()
	if got := <-node.bridges; got != nil {
		t.Errorf("after the end of the bridge: %+v", got)
	}
	if err := <-done; err == nil {
		t.Error("no error at the end")
	}
}

// TestBridgeEndsWithTheServer: a bridge does not delay the end of the daemon.
func TestBridgeEndsWithTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &fakeNode{bridges: make(chan *fsm.Bridge, 2)}
		p, server := newPipes(), api.NewServer(api.LocalHandler(node, node), nil)
		go func() { _ = server.Serve(p) }()
		bridge := sendRaw(t, p, "POST /bridge HTTP/1.1\r\nHost: buoy\r\nTransfer-Encoding: chunked\r\n\r\n10\r\n{\"ready\": true}\n\r\n")
		if got := <-node.bridges; got == nil || !got.Ready {
			t.Errorf("got %+v", got)
		}
		go func() { _, _ = io.ReadAll(bridge) }()
		begun := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil || time.Since(begun) > 10*time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
		_ = server.Close()
		if got := <-node.bridges; got != nil {
			t.Errorf("after the end of the server: %+v", got)
		}
	})
}
