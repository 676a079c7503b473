//go:build full

package aws

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"testing"
)

// recorder is the proxy through which the daemons and commands reach moto. It records each AssociateAddress as it arrives,
// so a request also counts if moto refuses it.
type recorder struct {
	url string

	mu      sync.Mutex
	moves   []string // the instance that each request names, unless the request is a dry run
	dryRuns []string // the instance that each dry run names
}

func startRecorder(t *testing.T, motoURL string) *recorder {
	t.Helper()
	target, err := url.Parse(motoURL)
	must(t, err)
	// This kind of proxy keeps the Host header, which is signed.
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(t.Output(), "", 0)
	r := &recorder{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		// EC2 takes the parameters from the URL as well as from the body.
		form, err := url.ParseQuery(req.URL.RawQuery + "&" + string(body))
		if err != nil {
			t.Errorf("a request to EC2 is no form: %v", err)
		}
		r.recordRequest(form)
		req.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *recorder) recordRequest(form url.Values) {
	if form.Get("Action") != "AssociateAddress" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if form.Get("DryRun") == "true" {
		r.dryRuns = append(r.dryRuns, form.Get("InstanceId"))
	} else {
		r.moves = append(r.moves, form.Get("InstanceId"))
	}
}

// listRequests returns the instances that the requests so far have named, oldest first.
func (r *recorder) listRequests() (moves, dryRuns []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.moves), slices.Clone(r.dryRuns)
}
