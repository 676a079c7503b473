package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
)

// awaited is a context that counts who waits for its end.
type awaited struct {
	context.Context
	by int
}

func (a *awaited) Done() <-chan struct{} { return make(chan struct{}) }

func (a *awaited) AfterFunc(func()) (stop func() bool) {
	a.by++
	return func() bool { a.by--; return true }
}

// TestRequestsLeaveNothing: a request that has ended takes no memory until the server ends.
func TestRequestsLeaveNothing(t *testing.T) {
	stopping := &awaited{Context: t.Context()}
	r := httptest.NewRequestWithContext(context.WithValue(t.Context(), stoppingKey{}, stopping), http.MethodPost, "/bridge", nil)
	_, cancel := withShutdownCancel(r)
	if stopping.by != 1 {
		t.Errorf("the end of the server does not end the request")
	}
	if cancel(); stopping.by != 0 {
		t.Error("the server keeps a request that has ended")
	}
}
