package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// kindTest is the kind of an alert that an operator sends to test the targets.
const kindTest fsm.EventKind = "test"

// Test sends an alert to each target once, whatever its least severity, and reports each answer as it comes. e has the
// leader and the term. The error says how many targets have not accepted it. Mails take turns, as they do for any
// alert: see mailAccount.
func (a *Alerts) Test(ctx context.Context, id Identity, e fsm.Event, report func(string)) error {
	targets := a.listDestinations()
	if len(targets) == 0 {
		return errors.New("no target is configured: see alerts in the configuration")
	}
	e.Kind = kindTest
	e.At = time.Now()
	m := id.newMessage(alert{event: e, severity: view.SeverityInfo, since: e.At, times: 1})
	type result struct {
		answer string
		err    error
	}
	results := make(chan result)
	for _, d := range targets {
		go func() {
			answer, err := d.sendOnce(ctx, m)
			results <- result{answer, err}
		}()
	}
	failed := 0
	for range targets {
		r := <-results
		if r.err != nil {
			failed++
			r.answer = "FAILED " + r.err.Error()
		}
		report(r.answer)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d targets did not accept the alert", failed, len(targets))
	}
	return nil
}

// sendOnce makes one attempt to send m. The error names the target, and Warnings shows it until an attempt succeeds.
func (d *destination) sendOnce(ctx context.Context, m message) (answer string, err error) {
	answer, err = d.sendMessage(ctx, m)
	d.recordRefusal(err)
	if err != nil {
		err = fmt.Errorf("%s: %w", d.displayName(), err)
	}
	switch {
	case err == nil:
		d.failure.Store(nil)
	case ctx.Err() == nil:
		d.failure.Store(new(err))
	}
	return answer, err
}

// Warnings returns a warning for each server that has not accepted the last alert, and for each recipient that was refused.
func (a *Alerts) Warnings(node string) (warnings []view.Finding) {
	for _, d := range a.listDestinations() {
		failure := d.failure.Load()
		if failure == nil {
			continue
		}
		f := view.NewSharedFinding(view.CannotAlert, node, "{subject} cannot send an alert")
		if _, isRefused := errors.AsType[refusedRecipientError](*failure); isRefused {
			f = view.NewSharedFinding(view.CannotAlert, node, "{subject} cannot send an alert to %s", d.recipient)
		}
		f = f.Because(view.Cause(d.displayName())).WithOutput((*failure).Error()).
			Advise("correct that, and test it there: %s", remedy.Command("buoy alert test"))
		if !slices.ContainsFunc(warnings, func(other view.Finding) bool { return other.Key() == f.Key() }) {
			warnings = append(warnings, f)
		}
	}
	return warnings
}

// Commands returns the programs that run when this node's state becomes that of e, with their arguments. The error is a
// *fsm.RefusedError if there is none.
func (h *Hooks) Commands(e fsm.Event) (commands []string, err error) {
	hooks, _ := h.selectHooks(e)
	for _, hook := range hooks {
		commands = append(commands, hook.Key+": "+hook.DescribeCommand())
	}
	if len(commands) == 0 {
		err = fsm.Refusef("no program is configured for %s: see hooks in the configuration", e.State)
	}
	return commands, err
}

// Test runs the hooks for the state of e with BUOY_TEST=1, as soon as no other hook runs, and reports the result of each.
// It kills the hooks when ctx ends. Run must be running, because the hooks run on its goroutine.
func (h *Hooks) Test(ctx context.Context, e fsm.Event, report func(string)) error {
	done := make(chan error, 1)
	test := func(running context.Context) {
		running, kill := context.WithCancelCause(running)
		defer kill(nil)
		stop := context.AfterFunc(ctx, func() { kill(errors.New("the test was interrupted")) })
		defer stop()
		done <- h.runTestHooks(running, e, report)
	}
	select {
	case h.tests <- test:
		return <-done
	case <-ctx.Done():
		return fmt.Errorf("another hook is still running: %w", ctx.Err())
	}
}

// runTestHooks does the work of Test, on the goroutine of Run.
func (h *Hooks) runTestHooks(ctx context.Context, e fsm.Event, report func(string)) error {
	hooks, timeout := h.selectHooks(e)
	env := append(h.buildEnvironment(e), "BUOY_TEST=1")
	failed := 0
	for _, hook := range hooks {
		began := time.Now()
		output, err := h.runHook(ctx, timeout, hook, env, e)
		result := fmt.Sprintf("done after %v", time.Since(began).Round(time.Millisecond))
		if err != nil {
			failed++
			result = "FAILED " + err.Error()
		}
		if output != "" {
			result += "; output: " + output
		}
		report(hook.Key + ": " + result)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d hooks failed", failed, len(hooks))
	}
	return nil
}
