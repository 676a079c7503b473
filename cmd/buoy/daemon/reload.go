package daemon

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// reloader has what a daemon needs for applying a changed configuration.
type reloader struct {
	load  func() (*config.Config, error)
	level logLevel
	// signals receives SIGHUP, also before the daemon runs.
	signals chan os.Signal
	// requests receives the reloads of the API, with a channel for the outcome.
	requests chan chan<- outcome
	// warning is that of `buoy status` about the last reload; nil if it succeeded.
	warning atomic.Pointer[view.Finding]
	lines   *LogQueue // the daemon's log
}

// outcome is what a reload changed, or why it failed.
type outcome struct {
	changed []string
	err     error
}

// newReloader returns a reloader that receives SIGHUP until close. Otherwise that signal would end the process.
func newReloader(load func() (*config.Config, error), lines *LogQueue) *reloader {
	r := &reloader{load: load, lines: lines, signals: make(chan os.Signal, 1), requests: make(chan chan<- outcome)}
	signal.Notify(r.signals, syscall.SIGHUP)
	return r
}

func (r *reloader) close() { signal.Stop(r.signals) }

// reload makes the daemon reload and returns the changed keys. The error is a *fsm.RefusedError if nothing has changed.
func (r *reloader) reload(ctx context.Context) (changed []string, err error) {
	answer := make(chan outcome, 1) // buffered, because nobody may be waiting any more
	select {
	case r.requests <- answer:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case o := <-answer:
		if o.err != nil {
			return nil, fsm.Refusef("%v", o.err)
		}
		return o.changed, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// reloads reloads the configuration at each SIGHUP and each request until ctx ends.
func (p *parts) reloads(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.reloader.signals:
			p.reloadLogged()
		case answer := <-p.reloader.requests:
			answer <- p.reloadLogged()
		}
	}
}

// reloadLogged reloads the configuration, and reports the outcome in the log and in `buoy status`.
func (p *parts) reloadLogged() outcome {
	changed, err := p.reload()
	if err != nil {
		p.log.Error("configuration not reloaded: the old one stays in use", "error", err)
		fact, todo := remedy.Split(err)
		first, _, _ := strings.Cut(fact, "\n") // the status has room for one problem
		p.reloader.warning.Store(new(view.Warning(view.ReloadFailed, fmt.Sprintf("the configuration on disk is not in use, its reload at %s failed: %s",
			time.Now().Format(time.TimeOnly), first), cmp.Or(todo, `correct it, and run "buoy reload"`))))
		return outcome{err: err}
	}
	p.log.Info("configuration reloaded", "changed", cmp.Or(strings.Join(changed, ", "), "no key"))
	p.reloader.warning.Store(nil)
	p.reloader.level.set(p.cfg.Log) // after that line, which a high level would hide
	return outcome{changed: changed}
}

// reload applies the configuration on disk and the files that it names, or changes nothing. Everything that can fail
// comes before the first change.
func (p *parts) reload() (changed []string, err error) {
	next, err := p.reloader.load()
	if err != nil {
		return nil, err
	}
	changed, err = liveChanges(p.cfg, next, len(p.node.Status().Members) > 0)
	if err != nil {
		return nil, err
	}
	secrets, err := wiring.Secrets(next)
	if err != nil {
		return nil, err
	}
	hooks, alerts, err := wiring.Notifiers(next, p.log)
	if err != nil {
		return nil, err
	}
	if err := checkToken(next.Provider); err != nil {
		return nil, err
	}
	if !secrets.Equal(p.secrets) {
		if err := p.port.Replace(secrets); err != nil {
			return nil, err
		}
		p.secrets = secrets
		changed = append(changed, "the secrets")
	}
	logWarnings(next, p.log)
	p.hooks.Replace(hooks)
	p.alerts.Replace(alerts)
	p.node.SetPolicy(cluster.Policy{
		Priority: next.Priority, Preempt: next.Preempt, PreemptDelay: next.PreemptDelay, RestartGrace: next.RestartGrace,
		MoveAfter: next.Bridge.MoveAfter, Ports: next.Ports, Outside: wiring.OutsideSettings(next),
	})
	p.node.Members.SetRemoveAfter(next.RemoveAfter)
	p.monitor.Replace(wiring.Checks(p.cfg.Checks, next.Checks, p.site))
	// In place, so that Run also uses it when it starts the parts again.
	*p.cfg = *next
	p.current.Store(next)
	return changed, nil
}

// liveChanges returns what differs in next. The error lists the keys that need a restart. They include peers while the
// node is no member, because it still searches for the old ones.
func liveChanges(now, next *config.Config, member bool) (changed []string, err error) {
	var refused []string
	for _, c := range now.Changes(next) {
		if c.Live && (member || c.Key != "peers" && c.Key != "bootstrap_expect") {
			changed = append(changed, c.String())
		} else {
			refused = append(refused, c.String())
		}
	}
	if len(refused) > 0 {
		return nil, remedy.Add(fmt.Errorf("%s: needs a restart of the daemon", strings.Join(refused, "; ")), "restart it, or set this back and reload")
	}
	return changed, nil
}

// checkToken checks the token file, which the provider reads again whenever it has changed.
func checkToken(p config.Provider) error {
	if p.Cloud == nil {
		return nil
	}
	_, err := cloudhttp.LoadToken(p.Cloud.TokenFile)
	return err
}
