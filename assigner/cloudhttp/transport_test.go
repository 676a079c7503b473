package cloudhttp

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// TestDeadNameserver: the system's resolver asks the next nameserver after 5 s, which is longer than any request.
// The look-up must continue without the request, or all later requests fail too.
func TestDeadNameserver(t *testing.T) {
	system := net.DefaultResolver
	defer func() { net.DefaultResolver = system }()
	// What Go's resolver keeps must not belong to the bubble, or the test can run only once.
	_, _ = (&net.Resolver{PreferGo: true}).LookupHost(t.Context(), "localhost")
	synctest.Test(t, func(t *testing.T) {
		var next atomic.Bool
		begun := time.Now()
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			if time.Since(begun) > 2*time.Second {
				next.Store(true)
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		c := newCloud(t, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://api.example./", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Transport.RoundTrip(req); err == nil || !strings.Contains(err.Error(), "no nameserver") {
			t.Errorf("error %v; want it to name the cause", err)
		}
		time.Sleep(time.Minute)
		if !next.Load() {
			t.Error("the next nameserver is never asked")
		}
	})
}

func newCloud(t *testing.T, log hclog.Logger) *Cloud {
	t.Helper()
	c, err := New(Options{Token: "secret", Logger: log}, clouds.Cloud{TokenFile: "token", APIURL: "https://cloud.example/", MetadataURL: "http://169.254.169.254/", ReadsPerSecond: 1})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOptionsAreChecked(t *testing.T) {
	for given, want := range map[string]string{ // "": refused
		"":                              "https://cloud.example/",
		"https://api.example":           "https://api.example/",
		"https://api.example/do/prefix": "https://api.example/do/prefix/",
		"api.example":                   "",
		"ftp://api.example/":            "",
		"https:///v2":                   "",
		"https://u:pa55@api.example/":   "",
		"https://api.example/?q=1":      "",
	} {
		k := clouds.Cloud{TokenFile: "token", APIURL: "https://cloud.example/", MetadataURL: "http://169.254.169.254/"}
		c, err := New(Options{Token: "secret", APIURL: given}, k)
		switch {
		case want == "" && err == nil:
			t.Errorf("api_url %q is accepted", given)
		case want == "" && strings.Contains(err.Error(), "pa55"):
			t.Errorf("the error contains the password: %v", err)
		case want != "" && err != nil:
			t.Errorf("api_url %q: %v", given, err)
		case want != "" && c.API.String() != want:
			t.Errorf("api_url %q becomes %q; want %q", given, c.API, want)
		}
		if _, err := New(Options{Token: "secret", MetadataURL: given}, k); (err == nil) != (want != "") {
			t.Errorf("metadata_url %q: %v", given, err)
		}
	}
	var token *textfile.Error
	if _, err := New(Options{TokenFile: t.TempDir() + "/absent"}, clouds.Cloud{TokenFile: "token", APIURL: "https://a/", MetadataURL: "http://b/"}); !errors.As(err, &token) {
		t.Errorf("without a token: %v", err)
	}
}

// TestLowQuotaIsWarnedOfOnce: another program uses up the token's hourly limit.
func TestLowQuotaIsWarnedOfOnce(t *testing.T) {
	var log bytes.Buffer
	c := newCloud(t, hclog.New(&hclog.LoggerOptions{Output: &log}))
	if _, _, known := c.Quota(); known {
		t.Error("a quota before the first answer")
	}
	for _, left := range []string{"500", "101", "99", "98", "400", "3", "x"} {
		c.Transport.recordQuota(&http.Response{Header: http.Header{"Ratelimit-Limit": {"500"}, "Ratelimit-Remaining": {left}}})
	}
	if left, limit, _ := c.Quota(); left != 3 || limit != 500 {
		t.Errorf("%d of %d left; want 3 of 500", left, limit)
	}
	if n := strings.Count(log.String(), "few API requests are left"); n != 2 {
		t.Errorf("%d warnings; want one each time that it falls below a fifth:\n%s", n, &log)
	}
}

// TestUrgentReadDoesNotQueue: routine reads have used up buoy's own limit.
func TestUrgentReadDoesNotQueue(t *testing.T) {
	inZones(t, []string{"10.0.1.7"}, func(t *testing.T, _ *zones, cloud *Cloud) {
		var routine sync.WaitGroup
		defer routine.Wait()
		for range 30 {
			routine.Go(func() { send(t.Context(), cloud, http.MethodGet) })
		}
		synctest.Wait()
		began, sent := time.Now(), 0
		for ; time.Since(began) == 0; sent++ {
			if err := send(assigner.WithUrgency(t.Context()), cloud, http.MethodGet); err != nil {
				t.Fatal(err)
			}
		}
		if atOnce := sent - 1; atOnce != 20 {
			t.Errorf("%d urgent reads have left at once; want 20", atOnce)
		}
	})
}

// TestUrgentReadsCountAgainstTheLimit: the limit is 10 reads at once, and one more each second.
func TestUrgentReadsCountAgainstTheLimit(t *testing.T) {
	inZones(t, []string{"10.0.1.7"}, func(t *testing.T, _ *zones, cloud *Cloud) {
		began := time.Now()
		for _, ctx := range append(slices.Repeat([]context.Context{assigner.WithUrgency(t.Context())}, 10), t.Context()) {
			if err := send(ctx, cloud, http.MethodGet); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("ten urgent reads and another have taken %v, want 1s", took)
		}
	})
}

// closeHook is a connection that calls a function when it is closed.
type closeHook struct {
	net.Conn
	onClose func()
}

func (c closeHook) Close() error {
	c.onClose()
	return nil
}

// A request that loses its connection may open the next one at once, and that one must stay open.
func TestCloseAllConnectionsSparesNewOnes(t *testing.T) {
	const connections = 100
	transport := &Transport{Transport: &http.Transport{}}
	open := func(onClose func()) {
		transport.open.Store(&guardedConn{Conn: closeHook{onClose: onClose}, all: &transport.open}, nil)
	}
	closedOld, closedNew := 0, 0
	for range connections {
		open(func() {
			closedOld++
			open(func() { closedNew++ })
		})
	}
	transport.CloseAllConnections()
	if closedOld != connections || closedNew != 0 {
		t.Errorf("%d of %d old connections are closed, and %d new ones", closedOld, connections, closedNew)
	}
}
