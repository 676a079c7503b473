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
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// reloader holds what a daemon needs to apply a changed configuration.
type reloader struct {
	load  func() (*config.Config, error)
	level logLevel
	// signals receives SIGHUP, even while the daemon is still starting.
	signals chan os.Signal
	// requests receives the reload requests of the API. Each request is the channel for its result.
	requests chan chan<- reloadResult
	// warning is what `buoy status` shows about the last reload. It is nil if that reload succeeded.
	warning  atomic.Pointer[view.Finding]
	logQueue *LogQueue // the daemon's log
	member   string    // the name of this node
}

// reloadResult is what a reload changed, or why it failed.
type reloadResult struct {
	changed []string
	err     error
}

// newReloader returns a reloader that receives SIGHUP until it is closed. Without a receiver, SIGHUP would end the
// process.
func newReloader(load func() (*config.Config, error), lines *LogQueue) *reloader {
	r := &reloader{load: load, logQueue: lines, signals: make(chan os.Signal, 1), requests: make(chan chan<- reloadResult)}
	signal.Notify(r.signals, syscall.SIGHUP)
	return r
}

func (r *reloader) close() { signal.Stop(r.signals) }

// requestReload makes the daemon reload, and returns the changed keys. If the daemon rejects the configuration, the error
// is a *fsm.RefusedError.
func (r *reloader) requestReload(ctx context.Context) (changed []string, err error) {
	answer := make(chan reloadResult, 1) // The buffer keeps the daemon from blocking if this call has returned.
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

// serveReloads reloads the configuration at each SIGHUP and each request until ctx ends.
func (p *parts) serveReloads(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.reloader.signals:
			p.reloadAndReport()
		case answer := <-p.reloader.requests:
			answer <- p.reloadAndReport()
		}
	}
}

// reloadAndReport reloads the configuration, and reports the result in the log and in `buoy status`.
func (p *parts) reloadAndReport() reloadResult {
	changed, err := p.reloadConfig()
	if err != nil {
		p.log.Error("configuration not reloaded: the old one stays in use", "error", err)
		fact, advice := remedy.SplitAdvice(err)
		if advice.Text == "" {
			advice = remedy.Advise("correct it, and reload: %s", remedy.Reload)
		}
		first, _, _ := strings.Cut(fact, "\n") // The status has room for only one problem.
		fact = fmt.Sprintf("the configuration on disk is not in use on %s, its reload at %s failed: %s", p.reloader.member, time.Now().Format(time.TimeOnly), first)
		p.reloader.warning.Store(new(view.NewFinding(view.ReloadFailed, fact).WithAdvice(advice).About(p.reloader.member)))
		return reloadResult{err: err}
	}
	p.log.Info("configuration reloaded", "changed", cmp.Or(strings.Join(changed, ", "), "no key"))
	p.reloader.warning.Store(nil)
	for _, c := range p.hostChecks {
		c.dropFindings(view.WouldNotStart) // The reload has read the same files, and the next run may be seconds away.
	}
	p.reloader.level.set(p.cfg.Log) // The level changes last, because a higher level would hide the message above.
	return reloadResult{changed: changed}
}

// reloadConfig applies the configuration on disk and the files that it names. After an error nothing has changed, because
// everything that can fail comes before the first change.
func (p *parts) reloadConfig() (changed []string, err error) {
	next, err := p.reloader.load()
	if err != nil {
		return nil, err
	}
	changed, err = listLiveChanges(p.cfg, next, len(p.node.Status().Members) > 0)
	if err != nil {
		return nil, err
	}
	secrets, err := wiring.LoadSecrets(next)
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
		MoveAfter: next.Bridge.MoveAfter, Pair: next.Pair, LacksAlerts: len(next.Alerts) == 0, Ports: next.Ports, Outside: wiring.OutsideSettings(next),
	})
	p.node.Members.SetRemoveAfter(next.RemoveAfter)
	p.monitor.Replace(wiring.Checks(p.cfg.Checks, next.Checks, p.currentSite))
	// Overwrite the configuration in place, so that Run uses the new values when it starts the parts again.
	*p.cfg = *next
	p.current.Store(next)
	wakeup.Send(p.haproxyReloaded) // The file may now leave out a key whose default comes from haproxy.cfg.
	if p.comparer != nil {
		p.comparer.ConfigChanged()
	}
	return changed, nil
}

// listLiveChanges returns the differences between now and next. If any changed key needs a restart, it returns an error
// that lists those keys. While the node is no member, peers and bootstrap_expect need a restart too, because the node
// still searches for the old peers.
func listLiveChanges(now, next *config.Config, member bool) (changed []string, err error) {
	var refused []string
	for _, c := range now.Changes(next) {
		isForSearch := c.Key == "peers" || c.Key == "bootstrap_expect"
		if c.Live && (member || !isForSearch) {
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

// checkToken returns an error if the token file is not usable. The provider rereads the file by itself when it changes.
func checkToken(p config.Provider) error {
	if p.Cloud == nil || p.Cloud.TokenFile == "" {
		return nil
	}
	_, err := cloudhttp.LoadToken(p.Cloud.TokenFile)
	return err
}
