//go:build aws

package aws

import (
	"bytes"
	"fmt"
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

// recorder is the proxy through which the daemons and commands reach moto. It records each AssociateAddress and
// ReplaceRoute as it arrives, so a request also counts if it is refused.
type recorder struct {
	url string

	mu      sync.Mutex
	moves   []string // the instance that each request names, unless the request is a dry run
	dryRuns []string // the instance that each dry run names

	routeWrites  []string // the table that each ReplaceRoute names, unless the request is a dry run
	refusedTable string   // the route table that nobody may change; moto cannot limit a right to some tables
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
		if r.isRefused(form) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Response><Errors><Error><Code>UnauthorizedOperation</Code><Message>Not this table</Message></Error></Errors></Response>")
			return
		}
		req.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *recorder) recordRequest(form url.Values) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch action, isDryRun := form.Get("Action"), form.Get("DryRun") == "true"; {
	case action == "AssociateAddress" && isDryRun:
		r.dryRuns = append(r.dryRuns, form.Get("InstanceId"))
	case action == "AssociateAddress":
		r.moves = append(r.moves, form.Get("InstanceId"))
	case action == "ReplaceRoute" && !isDryRun:
		r.routeWrites = append(r.routeWrites, form.Get("RouteTableId"))
	}
}

// refuseTable makes every ReplaceRoute in this table fail; "" ends that.
func (r *recorder) refuseTable(table string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusedTable = table
}

func (r *recorder) isRefused(form url.Values) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return form.Get("Action") == "ReplaceRoute" && form.Get("RouteTableId") == r.refusedTable
}

// takeRouteWrites returns the tables that were written to since the last call, sorted.
func (r *recorder) takeRouteWrites() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	tables := r.routeWrites
	r.routeWrites = nil
	slices.Sort(tables)
	return tables
}

// listRequests returns the instances that the requests so far have named, oldest first.
func (r *recorder) listRequests() (moves, dryRuns []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.moves), slices.Clone(r.dryRuns)
}
