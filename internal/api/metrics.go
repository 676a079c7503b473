package api

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/buoy-lb/buoy/fsm"
)

// ClaimOutcome is the result of a claim, by which this node makes sure that it has a floating IP.
type ClaimOutcome string

// The outcomes of a claim.
const (
	// ClaimHeld: the address was here already, and nothing was written.
	ClaimHeld ClaimOutcome = "held"
	// ClaimMoved: the address was moved here.
	ClaimMoved ClaimOutcome = "moved"
	// ClaimPending: the cloud was busy with the address or the machine.
	ClaimPending ClaimOutcome = "pending"
	// ClaimOwnFault: the token, the route to the cloud or the machine of this node has failed.
	ClaimOwnFault ClaimOutcome = "own_fault"
	// ClaimSharedFault: the cloud failed or refused, as it would for every node.
	ClaimSharedFault ClaimOutcome = "shared_fault"
	// ClaimCancelled: this node lost leadership, and with it the right to claim.
	ClaimCancelled ClaimOutcome = "cancelled"
)

var claimOutcomes = []ClaimOutcome{ClaimHeld, ClaimMoved, ClaimPending, ClaimOwnFault, ClaimSharedFault, ClaimCancelled}

// stageDurations returns the durations in s by the names of the stages.
func stageDurations(s fsm.Stages) map[string]time.Duration {
	return map[string]time.Duration{
		"detect": s.Detect - s.Wait, "elect": s.Elect, "bridge": s.Bridge, "wait": s.Wait,
		"claim": s.Claim, "confirm": s.Confirm,
	}
}

// durationBuckets are the histograms' buckets in seconds. They range from a fast election to a cloud that is slow to confirm.
var durationBuckets = []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60}

// Metrics exports to Prometheus the events since this process started and the node's present state. Each event
// is counted by one node only: a move by the new holder, a claim by the node that made it.
type Metrics struct {
	wasRead  atomic.Bool
	registry *prometheus.Registry
	// registerer registers buoy's own metrics in registry, with the names of cluster and node as labels.
	registerer prometheus.Registerer

	moves         *prometheus.CounterVec
	claims        *prometheus.CounterVec
	failovers     prometheus.Observer
	stages        *prometheus.HistogramVec
	claimDuration prometheus.Observer
}

// NewMetrics returns the metrics of a node. Buoy's own metrics have the names of cluster and node as labels, so
// that rules for a whole cluster do not depend on the scraper's configuration.
func NewMetrics(cluster, node string) *Metrics {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m := &Metrics{
		registry:   registry,
		registerer: prometheus.WrapRegistererWith(prometheus.Labels{"cluster": cluster, "node": node}, registry),
	}
	m.moves = m.registerCounter("transitions_total", "Moves of a floating IP to this node, by reason.", "reason")
	m.claims = m.registerCounter("claims_total", "Claims of floating IPs that this node made as the leader, by outcome.", "outcome")
	m.failovers = m.registerHistogram("failover_duration_seconds", "Time from a fault until the cloud confirmed the floating IP here.").WithLabelValues()
	m.stages = m.registerHistogram("failover_stage_duration_seconds", "Time that each stage of a failover to this node took.", "stage")
	m.claimDuration = m.registerHistogram("claim_duration_seconds", "Duration of claims with the outcome moved, until the cloud confirmed them.").WithLabelValues()
	// All series begin at 0, because Prometheus does not see the first increase of a series that begins at 1.
	for code := range fsm.Moves {
		m.moves.WithLabelValues(string(code))
	}
	for _, o := range claimOutcomes {
		m.claims.WithLabelValues(string(o))
	}
	for stage := range stageDurations(fsm.Stages{}) {
		m.stages.WithLabelValues(stage)
	}

	return m
}

func (m *Metrics) registerCounter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "buoy_" + name, Help: help}, labels)
	m.registerer.MustRegister(c)
	return c
}

func (m *Metrics) registerHistogram(name, help string, labels ...string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "buoy_" + name, Help: help, Buckets: durationBuckets}, labels)
	m.registerer.MustRegister(h)
	return h
}

// Notify counts e if it is a move, and records the stages of a failover. Only the new holder gets the event of a move.
func (m *Metrics) Notify(e fsm.Event) {
	if e.Kind != fsm.EventMoved {
		return
	}
	m.moves.WithLabelValues(string(e.Code)).Inc()
	if !fsm.Moves[e.Code] {
		return
	}
	m.failovers.Observe(e.Stages.Total().Seconds())
	for stage, took := range stageDurations(e.Stages) {
		m.stages.WithLabelValues(stage).Observe(took.Seconds())
	}
}

// CountClaim counts one claim.
func (m *Metrics) CountClaim(o ClaimOutcome, took time.Duration) {
	m.claims.WithLabelValues(string(o)).Inc()
	if o == ClaimMoved {
		m.claimDuration.Observe(took.Seconds())
	}
}

// RegisterQuota adds the metrics of the cloud API's hourly limit and of the requests that are left. read reports known as false
// until the cloud has named them. Quota may be called once.
func (m *Metrics) RegisterQuota(read func() (left, limit int, known bool)) {
	m.registerer.MustRegister(collector(func(s metricWriter) {
		if left, limit, known := read(); known {
			s.writeGauge("api_requests_remaining", "API requests that the token has left in this hour, according to the cloud's last answer.", float64(left))
			s.writeGauge("api_requests_limit", "API requests that the cloud allows the token in an hour.", float64(limit))
		}
	}))
}

// RegisterBridge adds the metrics of how much the bridge on this machine was used. read returns nil while no bridge runs. Bridge
// may be called once.
func (m *Metrics) RegisterBridge(read func() *fsm.Bridge) {
	m.registerer.MustRegister(collector(func(s metricWriter) {
		if b := read(); b != nil {
			s.writeCounter("bridge_switched_on_total", "Times that the bridge on this machine was switched on, since it was started.", float64(b.Times))
			s.writeCounter("bridge_on_seconds_total", "Time that the bridge on this machine was on, since it was started.", b.Lasted.Seconds())
		}
	}))
}

// RegisterVerdict adds the metric of whether clients are served. A scrape calls areClientsServed, which must therefore
// neither wait nor ask the cloud. RegisterVerdict may be called once.
func (m *Metrics) RegisterVerdict(areClientsServed func() bool) {
	const help = "Whether the verdict of buoy status on this node says that clients are served, or seem to be."
	m.registerer.MustRegister(collector(func(s metricWriter) {
		s.writeBool("clients_served", help, areClientsServed())
	}))
}

// Handler serves GET /metrics, with the node's own view from v. It may be called once.
func (m *Metrics) Handler(v Viewer) http.Handler {
	shared := share(v)
	var gathering sync.Mutex // held while the collector may read shown
	var shown *snapshot
	m.registerer.MustRegister(collector(func(s metricWriter) { s.writeView(shown.Diagnosis) }))
	// An error in one metric must not hide the others.
	serve := promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.wasRead.Store(true)
		current := shared.chooseMetricsSource().getSnapshot(r.Context())
		// Scrapers share an answer if they ask for the same format.
		name := fmt.Sprint("metrics", r.Header.Values("Accept"), r.Header.Values("Accept-Encoding"), r.URL.RawQuery)
		current.makeAnswer(name, func(w http.ResponseWriter) {
			gathering.Lock()
			defer gathering.Unlock()
			shown = current
			serve.ServeHTTP(w, r)
		}).send(w)
	})
}

// WasRead reports whether anything has asked the Handler for the metrics.
func (m *Metrics) WasRead() bool { return m.wasRead.Load() }
