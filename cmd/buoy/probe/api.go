package probe

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	maxAnswerBytes = 1 << 20
	// minPostInterval is the minimum time between two POSTs, because a quick second move may go wrong (flipop PR #11).
	minPostInterval = 2 * time.Second
)

// api sends single requests to a cloud's API. Not safe for concurrent use.
type api struct {
	endpoints
	options      Options
	hetznerID    string // the ID of the floating IP at Hetzner
	base         *url.URL
	postInterval time.Duration // from the answer to one POST to the next POST
	client       *http.Client
	limits       Limits
	lastPostAt   time.Time // when the last POST ended
	// lastUnansweredAt is when the last POST without an answer ended. The cloud may still carry it out.
	lastUnansweredAt time.Time
	// target is the machine to which the last assign was to move the address; 0 if that assign is known to have failed.
	target int
}

func newAPI(o Options) (*api, error) {
	base, err := url.Parse(o.APIURL)
	if err != nil || (base.Scheme != "http" && base.Scheme != "https") || base.Host == "" || base.User != nil {
		return nil, fmt.Errorf("want http(s)://HOST[:PORT]/ as the API's address")
	}
	a := &api{options: o, base: base, postInterval: minPostInterval, client: &http.Client{
		Timeout:       network.CloudRequestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	a.endpoints = a.newDigitalOceanEndpoints(o.IP)
	if o.Cloud == Hetzner {
		a.endpoints = a.newHetznerEndpoints(o.IP)
	}
	return a, nil
}

// Answer is the API's answer to a request.
type Answer struct {
	Status  int    `json:"status"` // the HTTP status; 0 if there was no answer
	ID      string `json:"id,omitempty"`
	Message string `json:"message,omitempty"`
}

// String returns the answer as one line.
func (a Answer) String() string {
	switch {
	case a.Status == 0:
		return "no answer: " + a.Message
	case a.ID == "" && a.Message == "":
		return strconv.Itoa(a.Status)
	}
	return fmt.Sprintf("%d %s %q", a.Status, a.ID, a.Message)
}

func (a Answer) isSuccess() bool { return a.Status/100 == 2 }

// addressState is the state of the address that one GET shows.
type addressState struct {
	Answer
	receivedAt time.Time // when the answer had arrived
	holder     int       // the ID of the machine; 0 if no machine has the address
	locked     bool

	machineName string // the cloud's word for a machine: droplet or server
}

// String returns the machine that holds the address, or the answer if it shows none.
func (s addressState) String() string {
	switch {
	case !s.isSuccess():
		return s.Answer.String()
	case s.locked:
		return s.describeHolder() + ", locked"
	}
	return s.describeHolder()
}

func (s addressState) describeHolder() string {
	if s.holder == 0 {
		return "no " + s.machineName
	}
	return fmt.Sprintf("%s %d", s.machineName, s.holder)
}

// assignment is a POST that the API accepted or refused.
type assignment struct {
	Answer
	sentAt, receivedAt time.Time // when the request began and when its answer had arrived
	actionID           int
	state              string
}

// requestJSON sends one request with payload as its JSON body, and returns the decoded answer. If the request fails, the
// Answer has status 0 and the error as its message.
func (a *api) requestJSON(ctx context.Context, method, path string, payload any) (Answer, answerBody) {
	var text []byte
	if payload != nil {
		text, _ = json.Marshal(payload) // Strings and numbers cause no error.
	}
	path, query, _ := strings.Cut(path, "?")
	u := a.base.JoinPath(path)
	u.RawQuery = query
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(text))
	if err != nil {
		return Answer{Message: oneline.Of(err.Error())}, answerBody{}
	}
	req.Header.Set("Authorization", "Bearer "+a.options.Token)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", a.options.UserAgent)
	status, header, content, err := sendRequest(a.client, req)
	if status != 0 {
		a.updateLimits(status, header)
	}
	if err != nil {
		return Answer{Message: oneline.Of(err.Error())}, answerBody{}
	}
	var b answerBody
	if err := json.Unmarshal(content, &b); err != nil {
		return Answer{Status: status, ID: "not JSON", Message: oneline.Of(string(content))}, answerBody{}
	}
	oneline.CleanFields(&b, oneline.Of)
	return Answer{Status: status, ID: cmp.Or(b.ID, b.Error.Code), Message: cmp.Or(b.Message, b.Error.Message)}, b
}

// sendRequest sends a request, and returns at most maxAnswerBytes of the answer's body. The status is 0 if there is no
// answer.
func sendRequest(client *http.Client, req *http.Request) (status int, header http.Header, content []byte, err error) {
	resp, err := client.Do(req)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%s has not answered within %v", req.URL.Host, client.Timeout)
	}
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	content, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	return resp.StatusCode, resp.Header, content, err
}

// updateLimits counts a request, and records the rate limits in the headers of its answer.
func (a *api) updateLimits(status int, header http.Header) {
	number := func(name string) int {
		n, err := strconv.Atoi(header.Get(name))
		if err != nil {
			return -1
		}
		return n
	}
	a.limits.Requests++
	a.limits.Limit = number("Ratelimit-Limit")
	a.limits.Remaining = number("Ratelimit-Remaining")
	if reset := number("Ratelimit-Reset"); reset > 0 {
		a.limits.ResetIn = time.Until(time.Unix(int64(reset), 0)).Round(time.Second).String()
	}
	if status == http.StatusTooManyRequests {
		a.limits.Refused++
		a.limits.RetryAfter = oneline.Of(header.Get("Retry-After"))
	}
}

// readAddress reads the address with one GET. If running is set, an action is known to run on the address, so the address
// counts as locked.
func (a *api) readAddress(ctx context.Context, running bool) addressState {
	answer, b := a.requestJSON(ctx, http.MethodGet, a.addressPath, nil)
	h := addressState{Answer: answer, receivedAt: time.Now(), machineName: a.machineNoun}
	if !h.isSuccess() {
		return h
	}
	holder, locked, ok := b.findHolder()
	if !ok {
		h.Answer = Answer{Message: "the answer is not about an address: " + answer.String()}
		return h
	}
	h.holder = holder
	h.locked = locked || running
	return h
}

func (a *api) waitUntilPostAllowed(ctx context.Context) error {
	return clock.Sleep(ctx, a.postInterval-time.Since(a.lastPostAt))
}

// assignAddress waits until a POST is allowed, and sends one POST that moves the address to the machine.
func (a *api) assignAddress(ctx context.Context, machine int) (assignment, error) {
	if err := a.waitUntilPostAllowed(ctx); err != nil {
		return assignment{}, err
	}
	begun := time.Now()
	// The request is not cancelled, because it must be known whether it was accepted. The client's timeout ends it.
	answer, b := a.requestJSON(context.WithoutCancel(ctx), http.MethodPost, a.addressPath+a.assignPath, a.assignBody(machine))
	a.lastPostAt = time.Now()
	if answer.Status == 0 {
		a.lastUnansweredAt = a.lastPostAt
	}
	if answer.Status == 0 || answer.isSuccess() {
		a.target = machine
	}
	return assignment{Answer: answer, sentAt: begun, receivedAt: a.lastPostAt, actionID: b.Action.ID, state: b.Action.Status}, nil
}

// fetchActionStatus returns the status of an action, or "" if the request fails.
func (a *api) fetchActionStatus(ctx context.Context, id int) (answer Answer, status string) {
	answer, b := a.requestJSON(ctx, http.MethodGet, a.actionPath(id), nil)
	if !answer.isSuccess() {
		return answer, ""
	}
	return answer, b.Action.Status
}
