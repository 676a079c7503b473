// Package doctor finds problems of a node, before its daemon starts or while it runs. It changes nothing.
//
// doctor.go lists the examinations. Each is a method that returns findings, which the command prints.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	examinationTimeout = 5 * time.Second // all run at the same time
	// examinationGrace is the extra time until a call without a context, such as one to a dead disk, counts as hanging.
	examinationGrace = time.Second
)

// State is the result of an examination.
type State string

// The results of an examination.
const (
	OK      State = "ok"
	Warning State = "warning" // it works, and may become a problem
	Problem State = "problem"
	Skipped State = "skipped" // it could not be examined, and that is no fault of this node
)

// Finding is a result of an examination. Remedy is what to do about it; it is empty with OK and Skipped. Below its first
// line there may be lines for haproxy.cfg.
type Finding struct {
	Check  string `json:"check"`
	State  State  `json:"state"`
	Found  string `json:"found"`
	Remedy string `json:"remedy"`
	// Code is the code that the status has for the same fault; it is empty if only the doctor finds that fault.
	Code view.Code `json:"code,omitempty"`
	// Repair is what `buoy setup` on this machine can do, for the floating IP Address if the repair needs one.
	Repair  view.Repair `json:"repair,omitempty"`
	Address netip.Addr  `json:"address,omitzero"`

	explainable bool // the finding is about a check of HAProxy, and a change of haproxy.cfg may be its cause
}

func fine(check, format string, args ...any) Finding {
	return Finding{Check: check, State: OK, Found: fmt.Sprintf(format, args...)}
}

func skipped(check, found string) Finding { return Finding{Check: check, State: Skipped, Found: found} }

func problem(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, State: Problem, Found: fmt.Sprintf(format, args...), Remedy: remedy}
}

func warning(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, State: Warning, Found: fmt.Sprintf(format, args...), Remedy: remedy}
}

// seeLog is the remedy for messages without one of their own.
const seeLog = "see why: journalctl -u buoy"

// wrong returns err as a problem. todo is for errors without a remedy of their own.
func wrong(check string, err error, todo string) Finding {
	found, own := remedy.Split(err)
	return Finding{Check: check, State: Problem, Found: found, Remedy: cmp.Or(own, todo)}
}

// shared returns a finding that the status has too, in the same words. The doctor adds the raw errors. Only a repair on this
// machine is passed on.
func (d *doctor) shared(check string, state State, f view.Finding) Finding {
	found := Finding{Check: check, State: state, Found: f.Fact(), Remedy: f.Remedy, Code: f.Code}
	if f.Details != "" && !strings.Contains(found.Found, f.Details) {
		found.Found += " (" + f.Details + ")"
	}
	if f.Member == d.Config.Node.ID && f.Repair != "" {
		found.Repair, found.Address = f.Repair, f.Address
	}
	return found
}

// Node is the node to examine.
type Node struct {
	Path    string // of the configuration
	Config  *config.Config
	User    string // of the daemon, and now of this process
	Version string // of this release

	AsRoot AsRoot
}

// doctor examines one node. The functions are called once, and their results are shared by the examinations.
type doctor struct {
	Node
	root string // of /proc and /etc: "" except in tests

	// status asks this node's daemon.
	status func() (view.Status, error)
	// provider returns the configured provider, only for reading; nil on a witness.
	provider func() (assigner.Provider, error)
	// checkup runs each configured check once.
	checkup func() checkResults
	// installation returns this machine as it is now.
	installation func() installation
	// drift returns how far this machine's clock is ahead of the cloud's.
	drift func() (ahead time.Duration, err error)
}

func newDoctor(n Node) *doctor {
	d, cfg := &doctor{Node: n}, n.Config
	// Not the context of the first caller, because the others need the result even if that one is cancelled. Each call
	// has its own timeout.
	ctx := context.Background()
	d.status = sync.OnceValues(func() (view.Status, error) { return api.NewLocal(cfg.Socket).Status(ctx) })
	d.provider = sync.OnceValues(func() (assigner.Provider, error) { return wiring.Provider(cfg, n.Version, hclog.NewNullLogger()) })
	d.checkup = sync.OnceValue(d.runChecks)
	d.installation = sync.OnceValue(d.findInstallation)
	d.drift = sync.OnceValues(func() (time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
		defer cancel()
		return hostcheck.MeasureClockOffset(ctx, cfg.Provider)
	})
	return d
}

// examination examines one thing and returns one or several findings.
type examination struct {
	name string
	run  func(context.Context) []Finding
}

// examinations returns all examinations, in the order in which an operator should solve their problems.
func (d *doctor) examinations() []examination {
	return []examination{
		{"configuration", d.configuration},
		{"secret", d.secret},
		{"data", d.dataDir},
		{"hooks", d.hooks},
		{"ports", d.ports},
		{"cloud", d.cloud},
		{"clock", d.clock},
		{"checks", func(context.Context) []Finding { return d.checks() }},
		{"haproxy.cfg", d.haproxyConfig},
		{"arrival", d.arrival},
		{"outside", d.outside},
		{"certificate", d.certificate},
		{"bridge", d.bridge},
		{"members", d.members},
	}
}

// Examine examines n, and calls each with the findings in order, as soon as they are known.
func Examine(ctx context.Context, n Node, each func(Finding)) error {
	return examine(ctx, newDoctor(n).examinations(), each)
}

// examine runs all examinations at the same time. Those that hang are reported, and end with the process.
func examine(ctx context.Context, all []examination, each func(Finding)) error {
	limit, cancel := context.WithTimeout(ctx, examinationTimeout+examinationGrace)
	defer cancel()
	running, cancel := context.WithTimeout(ctx, examinationTimeout)
	defer cancel()
	results := make([]chan []Finding, len(all))
	for i, e := range all {
		results[i] = make(chan []Finding, 2) // for both results below; the first one counts
		go func() { results[i] <- e.run(running) }()
		context.AfterFunc(limit, func() {
			results[i] <- []Finding{problem(e.name, "look for a disk or a program that hangs: dmesg, ps",
				"no result within %v", examinationTimeout)}
		})
	}
	for _, result := range results {
		found := <-result
		if ctx.Err() != nil {
			return ctx.Err()
		}
		for _, f := range found {
			each(f)
		}
	}
	return nil
}

// is reports whether err is an E, or wraps one.
func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
