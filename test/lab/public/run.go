package public

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
)

const (
	// warmUp is long enough for the probes to become steady, and preparedFor for the members to notice a standby's fault.
	// The clients come for the last clientsFor of it.
	warmUp      = 16 * time.Second
	clientsFor  = 8 * time.Second
	preparedFor = 8 * time.Second
	// watchTime is how long a fault is watched, and moreWatchTime the least time after a fault that takes long to play.
	watchTime     = 26 * time.Second
	moreWatchTime = 15 * time.Second
	// startGap keeps sites from starting at the same moment, which would cost elections on the others.
	startGap = time.Second
	// maxRounds is how often a trial is played at most.
	maxRounds = 4
)

// Trial is one play on one network with buoy or keepalived, and what has happened.
type Trial struct {
	Play       Play
	Network    lab.Network
	Keepalived bool

	Outage time.Duration
	Lasts  bool // clients were not served at the end
	Moves  int
	// Restarts is how often a daemon was killed and started again.
	Restarts int
	// Elections is by how much raft's term has grown. WasRed says that clients were ever called cut off.
	Elections   int
	WasRed      bool
	Worst, Ends view.Health
	Codes       []view.Code    // of all findings that have shown
	Problems    []view.Finding // at the end
}

// Trials returns what to play: the named plays or, without names, all. short selects a few, for CI.
func Trials(names []string, short bool) (trials []Trial, err error) {
	for _, name := range names {
		if !slices.ContainsFunc(Plays(), func(p Play) bool { return p.Key == name }) {
			return nil, fmt.Errorf("found %q; allowed: the names that `buoy-lab list` prints for the public side", name)
		}
	}
	for _, p := range Plays() {
		for _, network := range p.networks {
			isChosen := len(names) == 0 || slices.Contains(names, p.Key)
			if !isChosen || (short && network != p.short) {
				continue
			}
			trials = append(trials, Trial{Play: p, Network: network})
			if p.compared && !short {
				trials = append(trials, Trial{Play: p, Network: network, Keepalived: true})
			}
		}
	}
	if short && len(names) == 0 {
		trials = append(trials, listShortPairTrials()...)
	}
	return trials, nil
}

// NeedsHAProxy3 reports whether t needs HAProxy 3.0 or newer.
func (t Trial) NeedsHAProxy3() bool { return t.Play.setup.StatsFile }

// IsSlow reports whether t takes more than about two minutes.
func (t Trial) IsSlow() bool { return t.Play.watchFor > 2*time.Minute }

// NeedsOlder reports whether t runs the last release.
func (t Trial) NeedsOlder() bool { return t.Play.setup.Older != 0 }

// playAll plays the trials, and fills in what has happened. The error lists the trials in which buoy has not done what it must.
func (l *runner) playAll(ctx context.Context, trials []Trial) error {
	var stalls lab.Stalls
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { stalls.Watch(ctx) })

	var due []*Trial
	for i := range trials {
		due = append(due, &trials[i])
	}
	failed := 0
	for round := 1; len(due) > 0; round++ {
		results := l.playRound(ctx, due, &stalls, round < maxRounds)
		due = results.spoiled
		failed += results.failed
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d trials have failed", failed, len(trials))
	}
	return ctx.Err()
}

// roundResults are the trials of a round that have failed, and those that are to be played again.
type roundResults struct {
	failed  int
	spoiled []*Trial
}

// playRound plays each trial once. If mayRepeat is set, a stall of the machine spoils a trial that has failed. It also spoils a trial of
// keepalived, which is not judged, but whose figures are published.
func (l *runner) playRound(ctx context.Context, trials []*Trial, stalls *lab.Stalls, mayRepeat bool) (results roundResults) {
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(l.atOnce)
	for _, t := range trials {
		if clock.Sleep(ctx, startGap) != nil {
			break
		}
		group.Go(func() error {
			played, began := *t, clock.Boottime()
			err := l.play(ctx, &played)
			stalled := stalls.Since(began)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case mayRepeat && len(stalled) > 0 && (err != nil || t.Keepalived):
				l.say("again %-75s %s; the machine has stalled %d times", t.name(), played.cell(), len(stalled))
				results.spoiled = append(results.spoiled, t)
			case err != nil:
				l.say("FAIL  %s: %s", t.name(), err)
				results.failed++
			default:
				*t = played
				l.say("ok    %-75s %s", t.name(), t.cell())
			}
			return nil
		})
	}
	_ = group.Wait() // results has the failures.
	return results
}

func (t Trial) name() string {
	if t.Keepalived {
		return fmt.Sprintf("%s (%s, keepalived)", t.Play.Title, t.Network)
	}
	return fmt.Sprintf("%s (%s)", t.Play.Title, t.Network)
}

// play plays t on a site of its own, and judges it.
func (l *runner) play(ctx context.Context, t *Trial) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s, err := l.newSite(ctx, t.Network, t.Play.setup, t.Keepalived)
	if err != nil {
		return err
	}
	defer s.close()
	err = s.play(t)
	if err == nil && !t.Keepalived {
		err = t.judge()
	}
	if err != nil {
		return fmt.Errorf("%w%s", err, s.logs())
	}
	return nil
}

func (s *site) play(t *Trial) error {
	if t.Play.before != nil {
		t.Play.before(s)
	}
	if t.Play.countsSYNs {
		s.recordSYNs()
	}
	if err := s.startDaemons(); err != nil {
		return err
	}
	s.pause(warmUp - clientsFor)
	if !s.NoClients {
		s.startVisitors()
	}
	s.pause(clientsFor)
	// No judge looks at keepalived's results, so a mistake in its set-up would be published as its outage.
	if _, isDown := s.outage(clock.Boottime() - clientsFor); t.Keepalived && isDown {
		return errors.New("keepalived has served no client before the fault")
	}
	if t.Play.prepare != nil {
		t.Play.prepare(s)
		s.pause(preparedFor)
	}
	if s.Pair && s.Holder() != s.lb(1) {
		return errors.New("lb1 has lost the address before the fault")
	}
	began := clock.Boottime()
	stopWatching := s.watch(t)
	t.Play.fault(s)
	if s.Pair && t.Play.watchFor == 0 {
		s.pause(moreWatchTime)
	} else {
		s.pause(max(cmp.Or(t.Play.watchFor, watchTime)-(clock.Boottime()-began), moreWatchTime))
	}
	stopWatching()
	if !s.NoClients {
		t.Outage, t.Lasts = s.outage(began)
	}
	if t.Play.countsSYNs {
		s.check(s.syns.judge())
	}
	return errors.Join(s.failure(), s.ctx.Err())
}
