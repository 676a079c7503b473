package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"

	"github.com/buoy-lb/buoy/fsm"
)

// A leader probes each member every second, and the probes from outside are most of a large report. So the leader says which report it
// has, and a member whose report is still the same leaves that part out.

// maxKnownOutsides is more than a cluster has members.
const maxKnownOutsides = 32

// contactAnswer is the answer to a probe.
type contactAnswer struct {
	fsm.Contact
	HasSameOutside bool `json:"has_same_outside,omitempty"`
}

// identifyReport returns a text that changes when r has news.
func identifyReport(r fsm.Report) string { return fmt.Sprintf("%s.%d", r.Boot, r.Seq) }

// newContactHandler returns the handler that answers a probe.
func newContactHandler(p Peer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer := contactAnswer{Contact: p.Contact()}
		if r.URL.Query().Get("known") == identifyReport(answer.Report) {
			answer.Report.Outside, answer.HasSameOutside = nil, true
		}
		writeJSON(w, http.StatusOK, answer)
	}
}

// Probe returns the identity and the raft state of the member.
func (p *Peers) Probe(ctx context.Context, id, address string) (fsm.Contact, error) {
	path, known := "/peer/contact", p.known.find(id)
	if known.outside != nil {
		path += "?known=" + url.QueryEscape(known.report)
	}
	answer, err := getJSON[contactAnswer](ctx, p.newRemote(id, address), path, quickTimeout)
	if answer.HasSameOutside {
		answer.Report.Outside = known.outside
	} else if err == nil {
		p.known.store(id, knownOutside{identifyReport(answer.Report), answer.Report.Outside})
	}
	return answer.Contact, err
}

// knownOutside is what a member has said about the client path, and in which report.
type knownOutside struct {
	report  string
	outside *fsm.Outside
}

// knownOutsides has the last knownOutside of each member. It is safe for concurrent use.
type knownOutsides struct {
	mu   sync.Mutex
	byID map[string]knownOutside
}

func (k *knownOutsides) find(id string) knownOutside {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.byID[id]
}

func (k *knownOutsides) store(id string, known knownOutside) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byID == nil || len(k.byID) >= maxKnownOutsides { // Most of them have left then.
		k.byID = map[string]knownOutside{}
	}
	k.byID[id] = known
}
