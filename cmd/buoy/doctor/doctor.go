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
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// examinationTimeout bounds an examination. It is long enough for one slow answer of the cloud's API.
	examinationTimeout = 8 * time.Second
	// cloudTimeout bounds cloudExamination, which needs several such answers. An API that does not answer ends it sooner.
	cloudTimeout     = 90 * time.Second
	cloudExamination = "cloud"
	// examinationGrace is the extra time after which an examination counts as hanging. Some calls ignore the context, such as
	// a read from a dead disk.
	examinationGrace = time.Second
)

// State is the result of an examination.
type State string

// The results of an examination.
const (
	OK      State = "ok"
	Warning State = "warning" // the examined thing works, but may become a problem
	Problem State = "problem"
	Skipped State = "skipped" // the examination was not possible, through no fault of this node
)

// Finding is a result of an examination. Remedy says what to do, and is empty if the state is OK or Skipped. After its
// first line, Remedy may have lines to add to haproxy.cfg, or the policy for a role.
type Finding struct {
	Check  string `json:"check"`
	State  State  `json:"state"`
	Found  string `json:"found"`
	Remedy string `json:"remedy"`
	// Details are raw errors, with which Found ends in parentheses. Brief is then Found without them.
	Details string `json:"details,omitempty"`
	Brief   string `json:"brief,omitempty"`
	// Code is the code that `buoy status` has for the same fault. It is empty if only the doctor finds the fault.
	Code view.Code `json:"code,omitempty"`
	// Repair is what `buoy setup` can do on this machine. Address is the floating IP, if the repair concerns an address.
	Repair  view.Repair `json:"repair,omitempty"`
	Address netip.Addr  `json:"address,omitzero"`

	// IsHidden says that another finding says enough for people.
	IsHidden bool `json:"hidden,omitempty"`

	explainable bool          // the finding is about a check of HAProxy, and a change of haproxy.cfg may be its cause
	inStatus    *view.Finding // nil unless the finding comes from the status
	subject     netip.Addr    // the floating IP that an examination of each address has found this for
}

// Fact returns what was found, without the Details.
func (f Finding) Fact() string { return cmp.Or(f.Brief, f.Found) }

func newOK(check, format string, args ...any) Finding {
	return Finding{Check: check, State: OK, Found: fmt.Sprintf(format, args...)}
}

func newSkipped(check, found string) Finding {
	return Finding{Check: check, State: Skipped, Found: found}
}

func newProblem(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, State: Problem, Found: fmt.Sprintf(format, args...), Remedy: remedy}
}

func newWarning(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, State: Warning, Found: fmt.Sprintf(format, args...), Remedy: remedy}
}

// seeLogRemedy is the remedy for findings that have no better remedy.
const seeLogRemedy = `see why: "journalctl -u buoy"`

// newProblemFromError returns err as a problem. todo is the remedy if err carries no remedy of its own.
func newProblemFromError(check string, err error, todo string) Finding {
	found, own := remedy.Split(err)
	f := Finding{Check: check, State: Problem, Found: found, Remedy: cmp.Or(own, todo)}
	if isError[*textfile.Error](err) { // The daemon reads each such file at its start.
		f = f.withCode(view.WouldNotStart, false)
		f.Repair = hostcheck.FindFileRepair(err)
	}
	return f
}

// withCode returns f, which the doctor has found on this machine, with the code that `buoy status` has for the same fault, and with
// the state that the code's Meaning gives it.
func (f Finding) withCode(code view.Code, doClientsFail bool) Finding {
	f.Code, f.State = code, Warning
	if rule := code.Meaning().Doctor; rule == view.DoctorObjects || (rule == view.DoctorWeighsUp && doClientsFail) {
		f.State = Problem
	}
	return f
}

// convertFinding converts a finding that `buoy status` shows too, so that both use the same words. It keeps the repair only if the
// repair is for this machine.
func (d *doctor) convertFinding(check string, f view.Finding) Finding {
	found := Finding{Check: check, Found: f.Fact(), Remedy: f.Remedy, inStatus: &f}.withCode(f.Code, false)
	if details := f.ExtraDetails(); details != "" {
		found.Found, found.Brief, found.Details = f.Fact()+" ("+details+")", f.Fact(), details
	}
	if f.Member == d.Config.Node.ID && f.Repair != "" {
		found.Repair = f.Repair
		found.Address = f.Address
	}
	return found
}

// Node is the node to examine.
type Node struct {
	Path    string // the path of the configuration
	Config  *config.Config
	User    string // the daemon's user, as which this process now runs
	Version string // the version of this release

	AsRoot AsRoot
}

// doctor examines one node. Each of its function fields does its work only once, and the examinations share the result.
type doctor struct {
	Node
	root string // the directory that contains /proc and /etc; "" except in tests

	// processes returns the processes of this machine.
	processes func() []proc.Process
	// status fetches the status from this node's daemon.
	status func() (view.Status, error)
	// provider returns the configured provider, or nil on a witness. The doctor only reads through it.
	provider func() (assigner.Provider, error)
	// apiURL returns the URL of the cloud's API.
	apiURL func() (string, error)
	// healthResults runs each configured health check, and returns the results.
	healthResults func() checkResults
	// installation returns the current state of this machine.
	installation func() installation
	// clockOffset returns how far this machine's clock is ahead of the cloud's.
	clockOffset func() (ahead time.Duration, err error)
}

func newDoctor(n Node) *doctor {
	d := &doctor{Node: n}
	cfg := n.Config
	// The shared calls do not use the context of their first caller, because the other callers need the result even if the
	// first is cancelled. Each call has its own timeout.
	ctx := context.Background()
	d.processes = sync.OnceValue(proc.All)
	d.status = sync.OnceValues(func() (view.Status, error) { return api.NewLocal(cfg.Socket).Status(ctx) })
	d.provider = sync.OnceValues(func() (assigner.Provider, error) {
		return wiring.Provider(cfg, n.Version, hclog.NewNullLogger(), nil)
	})
	d.apiURL = sync.OnceValues(func() (string, error) {
		ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
		defer cancel()
		return wiring.FindAPIURL(ctx, cfg.Provider)
	})
	d.healthResults = sync.OnceValue(d.runChecks)
	d.installation = sync.OnceValue(d.findInstallation)
	d.clockOffset = sync.OnceValues(func() (time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
		defer cancel()
		return hostcheck.MeasureClockOffset(ctx, cfg.Provider)
	})
	return d
}

// examination is one step of the doctor. name is what the output calls the step if it hangs.
type examination struct {
	name string
	run  func(context.Context) []Finding
}

// listExaminations returns all examinations, in the order in which an operator should solve their problems.
func (d *doctor) listExaminations() []examination {
	return []examination{
		{"configuration", d.examineConfiguration},
		{"secret", d.examineSecret},
		{"data", d.examineDataDir},
		{"hooks", d.examineHooks},
		{"units", d.examineUnits},
		{"ports", d.examinePorts},
		{cloudExamination, d.examineProvider},
		{apiCheck, d.examineAPIRoute},
		{"clock", d.examineClock},
		{"checks", func(context.Context) []Finding { return d.examineHealthChecks() }},
		{"checks", d.examineUncheckedHAProxy},
		{"haproxy.cfg", d.examineHAProxyConfig},
		{"arrival", d.examineListeners},
		{"outside", d.examineOutside},
		{"certificate", d.examineCertificates},
		{"bridge", d.examineBridge},
		{"members", d.examineMembers},
	}
}

// Examine examines n. It passes the findings to each in a fixed order, and returns the status of the daemon, which is empty if the
// daemon does not answer.
func Examine(ctx context.Context, n Node, each func(Finding)) (view.Status, error) {
	if err := hostcheck.CheckForCopy(ctx, n.Config, n.Path); err != nil { // Other findings would advise to start a second such member.
		f := newProblemFromError("data", err, "")
		f.Code = view.CopiedData
		each(f)
		return view.Status{}, nil
	}
	wiring.RememberSecrets(n.Config)
	d := newDoctor(n)
	if err := runExaminations(ctx, d.listExaminations(), each); err != nil {
		return view.Status{}, err
	}
	status, _ := d.status() // A finding has the error.
	return status, nil
}

// runExaminations runs all examinations at the same time.
func runExaminations(ctx context.Context, all []examination, each func(Finding)) error {
	results := make([]chan []Finding, len(all))
	for i, e := range all {
		results[i] = make(chan []Finding, 1)
		go func() { results[i] <- e.runInTime(ctx) }()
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

// runInTime returns the findings of e. An examination that hangs is reported as a problem, and its goroutine ends with the process.
func (e examination) runInTime(ctx context.Context) []Finding {
	timeout := examinationTimeout
	if e.name == cloudExamination {
		timeout = cloudTimeout
	}
	limit, cancel := context.WithTimeout(ctx, timeout+examinationGrace)
	defer cancel()
	running, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result := make(chan []Finding, 1)
	go func() { result <- e.run(running) }()
	select {
	case found := <-result:
		return found
	case <-limit.Done():
		return []Finding{newProblem(e.name, "look for a disk or a program that hangs: dmesg, ps", "no result within %v", timeout)}
	}
}

// isError reports whether err, or an error that it wraps, has the type E.
func isError[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
