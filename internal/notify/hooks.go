package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

const (
	// maxPending is how many states of one address may wait for their hooks.
	maxPending = 4
	// stopTimeout bounds all hooks for STOP together, because the service manager is waiting.
	stopTimeout = 5 * time.Second
)

// Programs are the hooks: each is an absolute path with arguments, or nil.
type Programs struct {
	OnMaster, OnBackup, OnFault, OnStop []string
	// Notify runs after each of the programs above, with four more arguments.
	Notify []string
	// Timeout bounds one run. After it the program's process group is killed.
	Timeout time.Duration
}

// Hook is one of the programs.
type Hook struct {
	Key  string // its key in the configuration, below hooks
	Argv []string
}

// DescribeCommand returns the program and its arguments for people, without secrets.
func (h Hook) DescribeCommand() string { return redact.Text(fmt.Sprintf("%q", h.Argv)) }

// List returns the configured hooks, Notify last.
func (p Programs) List() []Hook {
	all := []Hook{{"on_master", p.OnMaster}, {"on_backup", p.OnBackup}, {"on_fault", p.OnFault}, {"on_stop", p.OnStop}, {"notify", p.Notify}}
	return slices.DeleteFunc(all, func(h Hook) bool { return len(h.Argv) == 0 })
}

// Hooks runs programs when this node's state changes: every state in order, one program at a
// time.
type Hooks struct {
	// Memo lets a member of a pair restart without running hooks. Set it before Run.
	Memo Memo

	log hclog.Logger

	// wake tells Run that pending has grown. It has room for one value.
	wake     chan struct{}
	tests    chan func(running context.Context)
	mu       sync.Mutex
	programs Programs
	pending  []fsm.Event // the events whose hooks have not been started

	id Identity // set by Run

	// Only Run uses lastState. It holds, by Event.IP, the state whose hooks were started last.
	lastState map[netip.Addr]fsm.VRRP
}

// NewHooks returns the hooks if [program.Check] allows every program. The error is an *Error.
func NewHooks(p Programs, log hclog.Logger) (*Hooks, error) {
	for _, h := range p.List() {
		if err := program.Check(h.Argv[0]); err != nil {
			return nil, &Error{"hooks." + h.Key, err}
		}
	}
	return &Hooks{programs: p, log: log, wake: make(chan struct{}, 1), tests: make(chan func(context.Context)), lastState: map[netip.Addr]fsm.VRRP{}}, nil
}

// Replace switches to the programs of next, which must not be running. The new programs also run for the states that are
// already waiting. A running program is not interrupted.
func (h *Hooks) Replace(next *Hooks) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.programs = next.programs
}

// Notify queues e, without blocking, if it is a change of this node's state. If more than four states of one
// address wait, it keeps only the newest and logs the others.
func (h *Hooks) Notify(e fsm.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if e.Kind != fsm.EventRole || len(h.programs.List()) == 0 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(h.pending), func(old fsm.Event) bool { return old.IP == e.IP })
	if len(h.pending)-len(others) == maxPending {
		same := slices.DeleteFunc(h.pending, func(old fsm.Event) bool { return old.IP != e.IP })
		h.log.Warn("the hooks cannot keep up: states are skipped", "states", formatStates(same), "newest", e.State)
		h.pending = others
	}
	h.pending = append(h.pending, e)
	wakeup.Send(h.wake)
}

// formatStates returns the states of the events, separated by commas.
func formatStates(events []fsm.Event) string {
	var names []string
	for _, e := range events {
		names = append(names, string(e.State))
	}
	return strings.Join(names, ", ")
}

// Run runs the hooks of the node id until ctx ends; it may be called once. Then it kills the running hook and drops the
// waiting states. If last returns an event, Run finally runs the hooks for that event, for 5 s at most.
func (h *Hooks) Run(ctx context.Context, id Identity, last func() (fsm.Event, bool)) {
	h.mu.Lock()
	h.id = id
	h.mu.Unlock()
	for ctx.Err() == nil {
		if e, ok := h.popEvent(); ok {
			h.runHooks(ctx, e)
			continue
		}
		select {
		case <-ctx.Done():
		case <-h.wake:
		case test := <-h.tests:
			test(ctx)
		}
	}
	h.mu.Lock()
	if len(h.pending) > 0 {
		h.log.Warn("the daemon is stopping: the hooks for states are skipped", "states", formatStates(h.pending))
	}
	h.mu.Unlock()
	e, ok := last()
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), stopTimeout, fmt.Errorf("the hooks for STOP took longer than %v", stopTimeout))
	defer cancel()
	addresses := slices.SortedFunc(maps.Keys(h.lastState), netip.Addr.Compare)
	if len(addresses) == 0 {
		addresses = []netip.Addr{e.IP}
	}
	for _, ip := range addresses {
		e.IP = ip
		h.runHooks(ctx, e)
	}
}

// popEvent removes and returns the oldest pending event. ok is false if no event is pending.
func (h *Hooks) popEvent() (oldest fsm.Event, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.pending) == 0 {
		return fsm.Event{}, false
	}
	oldest = h.pending[0]
	h.pending = h.pending[1:]
	return oldest, true
}

// runHooks runs the hooks for the state of e. In a pair, it skips them if the previous daemon has run them.
func (h *Hooks) runHooks(ctx context.Context, e fsm.Event) {
	hooks, timeout := h.selectHooks(e)
	env := h.buildEnvironment(e)
	h.lastState[e.IP] = e.State
	configured := h.listHooks()
	if e.Pair && e.Was == "" && h.Memo.has(e.State, configured) {
		h.log.Info("the hooks have run before the restart", "state", e.State)
		return
	}
	memoErr := h.Memo.clear()
	failed := false
	for _, hook := range hooks {
		_, err := h.runHook(ctx, timeout, hook, env, e) // runHook has logged the error.
		failed = failed || err != nil
	}
	if !failed && e.State != fsm.VRRPStop {
		memoErr = h.Memo.store(e.State, configured)
	}
	if memoErr != nil {
		h.log.Warn("cannot remember which hooks have run", "error", memoErr)
	}
}

// listHooks returns all configured hooks.
func (h *Hooks) listHooks() []Hook {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.programs.List()
}

// selectHooks returns the hook for the state of e, followed by the notify hook. The notify hook gets the same arguments as
// keepalived's notify script (keepalived.conf(5), vrrp_instance).
func (h *Hooks) selectHooks(e fsm.Event) (hooks []Hook, timeout time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, hook := range h.programs.List() {
		switch hook.Key {
		case "on_" + strings.ToLower(string(e.State)):
			hooks = append(hooks, hook)
		case "notify":
			hook.Argv = slices.Concat(hook.Argv, []string{"INSTANCE", h.id.Cluster, string(e.State), strconv.Itoa(e.Priority)})
			hooks = append(hooks, hook)
		}
	}
	return hooks, h.programs.Timeout
}

// buildEnvironment returns the variables that a hook gets in addition to the daemon's own.
func (h *Hooks) buildEnvironment(e fsm.Event) []string {
	return []string{
		"BUOY_CLUSTER=" + h.id.Cluster,
		"BUOY_NODE=" + h.id.Node,
		"BUOY_STATE=" + string(e.State),
		"BUOY_PREVIOUS=" + string(h.lastState[e.IP]),
		"BUOY_TERM=" + strconv.FormatUint(e.Term, 10),
		"BUOY_REASON=" + oneline.Of(e.Reason),
		"BUOY_IP=" + h.id.formatIPs(e.IP),
		"BUOY_INSTANCE=" + h.id.Instance,
		"BUOY_LEADER=" + h.leaderVariable(e),
	}
}

// leaderVariable returns the value of BUOY_LEADER. Scripts compare it with BUOY_NODE to learn whether this node has the
// address. So for MASTER it is this node, whichever member leads, and it is empty if this node leads but becomes BACKUP.
func (h *Hooks) leaderVariable(e fsm.Event) string {
	switch {
	case e.State == fsm.VRRPMaster:
		return h.id.Node
	case e.State == fsm.VRRPBackup && e.Was != "" && e.Leader == h.id.Node:
		return ""
	}
	return e.Leader
}

// runHook runs one hook to its end, logs the result, and returns the program's output on one line.
func (h *Hooks) runHook(ctx context.Context, timeout time.Duration, hook Hook, env []string, e fsm.Event) (output string, err error) {
	log := h.log.With("hook", hook.Key, "state", e.State, "program", hook.Argv[0])
	if ctx.Err() != nil {
		log.Warn("a hook was not run", "error", context.Cause(ctx))
		return "", context.Cause(ctx)
	}
	if err := program.Check(hook.Argv[0]); err != nil {
		log.Error("a hook was not run", "error", err)
		return "", err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not finished within %v", timeout))
	defer cancel()
	start := time.Now()
	out, err := program.Run(ctx, hook.Argv, env)
	stdout, stderr := out.Redact()
	output = oneline.Of(stdout + "\n" + stderr)
	log = log.With("took", time.Since(start).Round(time.Millisecond), "output", output)
	cause := context.Cause(ctx)
	if errors.Is(cause, context.Canceled) {
		cause = errors.New("the daemon is stopping")
	}
	switch {
	case err == nil:
		log.Info("hook done")
	case cause != nil:
		log.Warn("hook killed", "error", cause)
		err = fmt.Errorf("killed: %w", cause)
	default:
		log.Warn("hook failed", "error", err)
	}
	return output, err
}
