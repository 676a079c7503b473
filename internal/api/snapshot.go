package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"github.com/buoy-lb/buoy/internal/view"
)

// statusAnswer is the name of the answer that has the JSON of the status.
const statusAnswer = "status"

// snapshot is the state of the cluster at one time, and the answers that have been made of it. Readers share it, so
// they must not change it.
type snapshot struct {
	view.Diagnosis
	// timeline is fetched when it is first needed, because that may wait for other members.
	timeline func() view.Timeline
	// id returns a hash of the status and the timeline. It stays the same while only the time changes.
	id func() string

	size    *siteSize
	mu      sync.Mutex         // held while an answer is made
	answers map[string]*answer // by the name that makeAnswer has got
}

func newSnapshot(ctx context.Context, viewer Viewer, size *siteSize, status view.Diagnosis) *snapshot {
	s := &snapshot{Diagnosis: status, size: size, answers: map[string]*answer{}}
	s.timeline = sync.OnceValue(func() view.Timeline {
		defer size.borrowProcessor()()
		return viewer.Timeline(ctx, status.Status)
	})
	s.id = sync.OnceValue(func() string {
		history := s.timeline()
		defer size.borrowProcessor()()
		return hashContent(status.Status, history)
	})
	return s
}

// hashContent returns the ID of a snapshot. It covers the history too, because this node's history may lag behind the
// leader's status. It also covers problems that begin only because time passes.
func hashContent(status view.Status, history view.Timeline) string {
	faults := slices.Clone(history.Faults)
	for i := range faults {
		faults[i].Outages = nil // An outage that lasts grows with the time.
	}
	// Moves are only added at the end, so their number and the last one stand for thousands.
	lastMove := history.Moves[max(len(history.Moves)-1, 0):]
	hash := sha256.New()
	// Plain values cannot fail to encode.
	_ = json.NewEncoder(hash).Encode([]any{status.ForComparison(), len(history.Moves), lastMove, faults})
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// makeAnswer returns the answer with this name. Only the first reader of the snapshot calls write for it, which must
// not wait for the network.
func (s *snapshot) makeAnswer(name string, write func(http.ResponseWriter)) *answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answers[name] == nil {
		defer s.size.borrowProcessor()()
		made := &answer{header: http.Header{}}
		write(made)
		s.answers[name] = made
	}
	return s.answers[name]
}

// adoptStatusAnswer takes over the JSON of earlier, which may be nil, if both have the same status. Comparing them
// costs far less than encoding. No reader may have s yet.
func (s *snapshot) adoptStatusAnswer(earlier *snapshot) {
	if earlier == nil || !reflect.DeepEqual(earlier.Status, s.Status) {
		return
	}
	earlier.mu.Lock()
	defer earlier.mu.Unlock()
	s.answers[statusAnswer] = earlier.answers[statusAnswer]
}

// sendJSON answers with the result of getValue, which is called and encoded once for each name.
func (s *snapshot) sendJSON(w http.ResponseWriter, name string, getValue func() any) {
	s.makeAnswer(name, func(w http.ResponseWriter) { writeJSON(w, http.StatusOK, getValue()) }).send(w)
}

// sendStatus answers with the JSON of the status.
func (s *snapshot) sendStatus(w http.ResponseWriter) {
	s.sendJSON(w, statusAnswer, func() any { return s.Status })
}

// sendTimeline answers with the JSON of the timeline.
func (s *snapshot) sendTimeline(w http.ResponseWriter) {
	history := s.timeline()
	s.sendJSON(w, "timeline", func() any { return history.WithOutageEntries() })
}

// answer records what a handler writes, so that it can be sent to many readers.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

var _ http.ResponseWriter = (*answer)(nil)

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) { a.status = status }

// Write implements http.ResponseWriter.
func (a *answer) Write(part []byte) (int, error) { return a.body.Write(part) }

// send writes the answer to w. It ignores errors of the connection.
func (a *answer) send(w http.ResponseWriter) {
	maps.Copy(w.Header(), a.header)
	w.Header().Set("Content-Length", strconv.Itoa(a.body.Len()))
	w.WriteHeader(cmp.Or(a.status, http.StatusOK))
	_, _ = w.Write(a.body.Bytes())
}
