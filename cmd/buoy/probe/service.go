package probe

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
)

const (
	serviceInterval    = 50 * time.Millisecond
	serviceTimeout     = time.Second
	maxPendingRequests = 25 // Requests hang while the address moves.
	sampleSize         = 5
)

// timeHeaders are ignored: they do not tell the machines apart, although they may stay the same for a whole sample.
var timeHeaders = []string{"Date", "Age", "Expires"}

// response is the outcome of one request to the service, on a connection of its own.
type response struct {
	begun, ended time.Time
	traits       map[string]string
}

// traitAnswer is the trait that every response has: the HTTP status, or a word that says why there is no status.
const traitAnswer = "answer"

// hasFailed reports whether there was no HTTP answer.
func (r response) hasFailed() bool {
	_, err := strconv.Atoi(r.traits[traitAnswer])
	return err != nil
}

// service sends requests to the service behind the address.
type service struct {
	url    string
	client *http.Client
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

func newService(url string) *service {
	s := &service{url: url, dial: (&net.Dialer{Timeout: serviceTimeout}).DialContext}
	s.client = &http.Client{
		Timeout: serviceTimeout,
		// The Transport uses no proxy, because the direct path is measured. The certificate is not verified: nothing secret
		// is sent, and the URL may have the bare address.
		Transport: &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				return s.dial(ctx, network, address)
			},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return s
}

// requestOnce sends one request, and returns its times and traits.
func (s *service) requestOnce(ctx context.Context) response {
	begun := time.Now()
	traits, err := s.fetchTraits(ctx)
	if err != nil {
		traits = map[string]string{traitAnswer: describeFailure(err)}
	}
	return response{begun, time.Now(), traits}
}

// fetchTraits sends one request, and returns what may tell its server from another: the status, a hash of the body, and the
// headers.
func (s *service) fetchTraits(ctx context.Context) (map[string]string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err != nil {
		return nil, err
	}
	status, header, content, err := sendRequest(s.client, req)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(content)
	traits := map[string]string{traitAnswer: strconv.Itoa(status), "body": hex.EncodeToString(sum[:8])}
	for name, values := range header {
		if !slices.Contains(timeHeaders, name) {
			traits["header "+name] = values[0]
		}
	}
	return traits, nil
}

func describeFailure(err error) string {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case network.TimedOut(err):
		return "timeout"
	}
	return "cut off"
}

// takeSample sends a few requests, one after another.
func (s *service) takeSample(ctx context.Context) []response {
	var sample []response
	for range sampleSize {
		sample = append(sample, s.requestOnce(ctx))
		if clock.Sleep(ctx, serviceInterval) != nil {
			break
		}
	}
	return sample
}

// watchResponses sends requests at a fixed rate until ctx ends, even while earlier requests hang. The returned function
// waits for the requests, and returns the responses.
func (s *service) watchResponses(ctx context.Context) func() []response {
	var (
		mu        sync.Mutex
		responses []response
		running   sync.WaitGroup
	)
	slots := make(chan struct{}, maxPendingRequests)
	get := func() {
		defer func() { <-slots }()
		r := s.requestOnce(ctx)
		if ctx.Err() != nil {
			return // A cancelled request says nothing about the service.
		}
		mu.Lock()
		defer mu.Unlock()
		responses = append(responses, r)
	}
	running.Go(func() {
		for clock.Sleep(ctx, serviceInterval) == nil {
			select {
			case slots <- struct{}{}:
				running.Go(get)
			default:
				// Too many requests hang, so this request is skipped.
			}
		}
	})
	return func() []response {
		running.Wait()
		return responses
	}
}

// difference is a trait that tells the answers of the two droplets apart.
type difference struct {
	trait  string
	values map[int]string // by droplet
}

// findDifference returns the first trait that is constant at each of two droplets, but differs between them: the
// status or its absence, then the body, then the headers by name. nil if there is none.
func findDifference(a int, sampleA []response, b int, sampleB []response) *difference {
	if len(sampleA) == 0 || len(sampleB) == 0 {
		return nil
	}
	traitsA, traitsB := sampleA[0].traits, sampleB[0].traits
	names := slices.AppendSeq(slices.Collect(maps.Keys(traitsA)), maps.Keys(traitsB))
	slices.Sort(names) // answer, body, header …
	for _, name := range names {
		if traitsA[name] != traitsB[name] && isConstant(sampleA, name) && isConstant(sampleB, name) {
			return &difference{name, map[int]string{a: traitsA[name], b: traitsB[name]}}
		}
	}
	return nil
}

// isConstant reports whether a trait is the same in the whole sample, or missing in all of it.
func isConstant(sample []response, trait string) bool {
	return !slices.ContainsFunc(sample, func(r response) bool { return r.traits[trait] != sample[0].traits[trait] })
}

// identifyMachine returns the machine that a response came from, or 0 if that is unknown. d may be nil.
func (d *difference) identifyMachine(r response) int {
	if d == nil {
		return 0
	}
	for droplet, value := range d.values {
		if r.traits[d.trait] == value && (d.trait == traitAnswer || !r.hasFailed()) {
			return droplet
		}
	}
	return 0
}
