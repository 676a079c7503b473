package main

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/digitalocean"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/healthcheck"
)

// This file uses the other names that the Example functions show.

var _ = hasType[func(assigner.Provider, hclog.Logger) *assigner.Claimer](assigner.New)

type assignerProvider interface {
	Claim(context.Context, netip.Addr, string, func() error) (string, error)
	Holder(context.Context, netip.Addr) (assigner.Holding, error)
	Pending(context.Context, netip.Addr, string) (bool, error)
	Self(context.Context) (string, error)
}

var (
	_ = hasType[assigner.Provider](assignerProvider(nil))
	_ = hasType[assignerProvider](assigner.Provider(nil))
)

type assignerLocal interface {
	Local()
}

var (
	_ = hasType[assigner.Local](assignerLocal(nil))
	_ = hasType[assignerLocal](assigner.Local(nil))
)

func _(claimer *assigner.Claimer) {
	hasType[func(context.Context, assigner.Request) (assigner.Outcome, error)](claimer.Ensure)
}

func _(request *assigner.Request) {
	hasType[*netip.Addr](&request.IP)
	hasType[*assigner.Fence](&request.Fence)
}

func _(outcome *assigner.Outcome) {
	hasType[*string](&outcome.From)
	hasType[*string](&outcome.Instance)
	hasType[*int](&outcome.Writes)
}

func _(holding *assigner.Holding) {
	hasType[*string](&holding.Instance)
}

func _(err *assigner.Error) {
	_ = hasType[error](err)
	hasType[*assigner.Class](&err.Class)
	hasType[*error](&err.Err)
}

var (
	_ = hasType[assigner.Class](assigner.NoRight)
	_ = hasType[func(context.Context, string) (func() error, func(error), error)](assigner.Fence(nil))
)

func _(options *cloudhttp.Options) {
	hasType[*string](&options.Token)
	hasType[*string](&options.APIURL)
	hasType[*string](&options.MetadataURL)
}

var _ = hasType[func(cloudhttp.Options) (*digitalocean.Provider, error)](digitalocean.New)

func _(provider *digitalocean.Provider) {
	hasType[assigner.Provider](provider)
	hasType[func()](provider.Close)
}

var _ = hasType[func(dotest.Options) *dotest.Server](dotest.New)

func _(droplet *dotest.Droplet) {
	hasType[*int](&droplet.ID)
	hasType[*string](&droplet.Name)
	hasType[*string](&droplet.Region)
}

func _(server *dotest.Server) {
	hasType[func() http.Handler](server.API)
	hasType[func(dotest.Droplet)](server.AddDroplet)
	hasType[func(netip.Addr, string, int) error](server.AddReservedIP)
	hasType[func(string, string, ...string)](server.AddToken)
	hasType[func()](server.Close)
	hasType[func(netip.Addr) int](server.Holder)
	hasType[func(int) http.Handler](server.Metadata)
}

var _ = hasType[func(placement.View, time.Time) placement.Decision](placement.Decide)

func _(view *placement.View) {
	hasType[*string](&view.Self)
	hasType[*string](&view.Leader)
	hasType[*[]placement.Candidate](&view.Members)
	hasType[*[]placement.Address](&view.Addresses)
	hasType[*time.Time](&view.Since)
	hasType[*placement.Memory](&view.Memory)
}

func _(candidate *placement.Candidate) {
	hasType[*fsm.Member](&candidate.Member)
	hasType[**fsm.Report](&candidate.Report)
	hasType[*bool](&candidate.Voter)
	hasType[*bool](&candidate.Reachable)
	hasType[*bool](&candidate.CaughtUp)
}

func _(address *placement.Address) {
	hasType[*netip.Addr](&address.IP)
	hasType[*string](&address.Holder)
}

func _(decision *placement.Decision) {
	hasType[func() placement.Placement](decision.First)
	hasType[*placement.Memory](&decision.Memory)
}

func _(placement *placement.Placement) {
	hasType[*string](&placement.Member)
	hasType[*fsm.Reason](&placement.Reason)
}

var (
	_ = hasType[func([]healthcheck.Spec, hclog.Logger) *healthcheck.Monitor](healthcheck.NewMonitor)
	_ = hasType[func(string, string, int) *healthcheck.HAProxy](healthcheck.NewHAProxy)
)

type healthcheckChecker interface {
	Check(context.Context) healthcheck.Result
}

var (
	_ = hasType[healthcheck.Checker](healthcheckChecker(nil))
	_ = hasType[healthcheckChecker](healthcheck.Checker(nil))
	_ = hasType[healthcheck.Checker](new(healthcheck.HAProxy))
)

func _(spec *healthcheck.Spec) {
	hasType[*string](&spec.Name)
	hasType[*time.Duration](&spec.Interval)
	hasType[*time.Duration](&spec.Timeout)
	hasType[*int](&spec.Rise)
	hasType[*int](&spec.Fall)
	hasType[*healthcheck.Checker](&spec.Checker)
}

func _(result *healthcheck.Result) {
	hasType[*healthcheck.State](&result.State)
	hasType[*string](&result.Output)
}

var (
	_ = hasType[healthcheck.State](healthcheck.Healthy)
	_ = hasType[healthcheck.State](healthcheck.HardFailure)
)

func _(monitor *healthcheck.Monitor) {
	hasType[func() <-chan struct{}](monitor.Changes)
	hasType[func(context.Context) error](monitor.Run)
	hasType[func() []healthcheck.Status](monitor.Statuses)
}

func _(status *healthcheck.Status) {
	hasType[*string](&status.Name)
	hasType[*bool](&status.OK)
	hasType[*bool](&status.Fault)
	hasType[*string](&status.Output)
}
