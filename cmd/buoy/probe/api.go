package probe

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	requestTimeout = 4 * time.Second
	maxAnswer      = 1 << 20         // bytes
	postGap        = 2 * time.Second // between two POSTs (flipop PR #11: a quick second move may go wrong)
)

// api sends single requests to a cloud's API. Not safe for concurrent use.
type api struct {
	endpoints
	o      Options
	number string // of the address at Hetzner
	base   *url.URL
	gap    time.Duration // from the answer to one POST to the next POST
	client *http.Client
	limits Limits
	posted time.Time // when the last POST ended
	// unanswered is when the last POST without an answer ended. The cloud may still carry it out.
	unanswered time.Time
	// target is the machine that the cloud was last asked to give the address to; 0 if that is known to have failed.
	target int
}

func newAPI(o Options) (*api, error) {
	base, err := url.Parse(o.APIURL)
	if err != nil || (base.Scheme != "http" && base.Scheme != "https") || base.Host == "" || base.User != nil {
		return nil, fmt.Errorf("want http(s)://HOST[:PORT]/ as the API's address")
	}
	a := &api{o: o, base: base, gap: postGap, client: &http.Client{
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	a.endpoints = a.digitalOcean(o.IP)
	if o.Cloud == Hetzner {
		a.endpoints = a.hetzner(o.IP)
	}
	return a, nil
}

// Answer is the API's answer to a request.
type Answer struct {
	Status  int    `json:"status"` // 0: no answer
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

func (a Answer) ok() bool { return a.Status/100 == 2 }

// holding is the state of the address that one GET shows.
type holding struct {
	Answer
	at     time.Time // when the answer had arrived
	holder int       // 0: null
	locked bool

	machineName string // the cloud's word for it
}

// String returns the machine that holds the address, or the answer if it shows none.
func (h holding) String() string {
	switch {
	case !h.ok():
		return h.Answer.String()
	case h.locked:
		return h.name() + ", locked"
	}
	return h.name()
}

func (h holding) name() string {
	if h.holder == 0 {
		return "no " + h.machineName
	}
	return fmt.Sprintf("%s %d", h.machineName, h.holder)
}

// assignment is a POST that the API accepted or refused.
type assignment struct {
	Answer
	begun, at time.Time // when the request began and when its answer had arrived
	action    int
	state     string
}

// do sends one request. The Answer also holds its errors.
func (a *api) do(ctx context.Context, method, path string, order any) (Answer, body) {
	var text []byte
	if order != nil {
		text, _ = json.Marshal(order) // strings and numbers cause no error
	}
	path, query, _ := strings.Cut(path, "?")
	u := a.base.JoinPath(path)
	u.RawQuery = query
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(text))
	if err != nil {
		return Answer{Message: oneline.Of(err.Error())}, body{}
	}
	req.Header.Set("Authorization", "Bearer "+a.o.Token)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", a.o.UserAgent)
	status, header, content, err := send(a.client, req)
	if status != 0 {
		a.updateLimits(status, header)
	}
	if err != nil {
		return Answer{Message: oneline.Of(err.Error())}, body{}
	}
	var b body
	if err := json.Unmarshal(content, &b); err != nil {
		return Answer{Status: status, ID: "not JSON", Message: oneline.Of(string(content))}, body{}
	}
	oneline.CleanFields(&b, oneline.Of)
	return Answer{Status: status, ID: cmp.Or(b.ID, b.Error.Code), Message: cmp.Or(b.Message, b.Error.Message)}, b
}

// send sends a request and returns the beginning of the answer's body. The status is 0 if there is no answer.
func send(client *http.Client, req *http.Request) (status int, header http.Header, content []byte, err error) {
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	content, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return resp.StatusCode, resp.Header, content, err
}

func (a *api) updateLimits(status int, header http.Header) {
	number := func(name string) int {
		n, err := strconv.Atoi(header.Get(name))
		if err != nil {
			return -1
		}
		return n
	}
	a.limits.Requests++
	a.limits.Limit, a.limits.Remaining = number("Ratelimit-Limit"), number("Ratelimit-Remaining")
	if reset := number("Ratelimit-Reset"); reset > 0 {
		a.limits.ResetIn = time.Until(time.Unix(int64(reset), 0)).Round(time.Second).String()
	}
	if status == http.StatusTooManyRequests {
		a.limits.Refused++
		a.limits.RetryAfter = oneline.Of(header.Get("Retry-After"))
	}
}

// read reads the address. running says that an action is known to run on it.
func (a *api) read(ctx context.Context, running bool) holding {
	answer, b := a.do(ctx, http.MethodGet, a.address, nil)
	h := holding{Answer: answer, at: time.Now(), machineName: a.machine}
	if !h.ok() {
		return h
	}
	holder, locked, ok := b.holder()
	if !ok {
		h.Answer = Answer{Message: "the answer is not about an address: " + answer.String()}
		return h
	}
	h.holder, h.locked = holder, locked || running
	return h
}

// waitGap waits until the next POST is allowed.
func (a *api) waitGap(ctx context.Context) error { return clock.Sleep(ctx, a.gap-time.Since(a.posted)) }

// assign sends one POST, after the gap.
func (a *api) assign(ctx context.Context, machine int) (assignment, error) {
	if err := a.waitGap(ctx); err != nil {
		return assignment{}, err
	}
	begun := time.Now()
	// The request is not cancelled, because it must be known whether it was accepted. The client's timeout ends it.
	answer, b := a.do(context.WithoutCancel(ctx), http.MethodPost, a.address+a.assignPath, a.order(machine))
	a.posted = time.Now()
	if answer.Status == 0 {
		a.unanswered = a.posted
	}
	if answer.Status == 0 || answer.ok() {
		a.target = machine
	}
	return assignment{Answer: answer, begun: begun, at: a.posted, action: b.Action.ID, state: b.Action.Status}, nil
}

// action reads the status of an action; "" if there is none.
func (a *api) action(ctx context.Context, id int) (answer Answer, status string) {
	answer, b := a.do(ctx, http.MethodGet, a.actionPath(id), nil)
	if !answer.ok() {
		return answer, ""
	}
	return answer, b.Action.Status
}
