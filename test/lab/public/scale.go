package public

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
)

// The goals for large sites.
const (
	// 16 ports cost about 1.5 times as much as one, because each member keeps and judges 16 times as many targets. The two sites
	// run minutes apart, so the limit leaves room for a virtual machine whose speed changes.
	maxCostOfPorts       = 2.0
	maxCostOfConnections = 3.0
	maxTimeToRequest     = time.Second
	maxRequestsPerMinute = 250 // DigitalOcean's limit for a token
)

// ScaleFigures are the names of what MeasureScale measures, in its order.
var ScaleFigures = []string{"api", "addresses", "layer2", "connections", "ports"}

// MeasureScale measures the named figures of large sites and of a dead address of the API, or all without names. The error lists the
// goals that are missed. The large site of the figure "ports" has to stay in one term for the time calm.
func (l *runner) MeasureScale(ctx context.Context, names []string, calm time.Duration) (err error) {
	measures := map[string]func(context.Context) error{
		"api": l.measureDeadAPI, "addresses": l.measureManyAddresses, "connections": l.measureManyConnections,
		"layer2": l.measureLayer2,
		"ports":  func(ctx context.Context) error { return l.measureManyPorts(ctx, calm) },
	}
	if len(names) == 0 {
		names = ScaleFigures
	}
	for _, name := range names {
		if measures[name] == nil {
			return fmt.Errorf("found %q; allowed: %s", name, strings.Join(ScaleFigures, ", "))
		}
		l.say("measuring %s", name)
		err = errors.Join(err, measures[name](ctx))
	}
	return err
}

// measureDeadAPI lets the address of the API that the daemons use fail together with the holder, or with its HAProxy.
func (l *runner) measureDeadAPI(ctx context.Context) (err error) {
	for _, c := range []struct {
		title string
		pair  bool
		fault func(*site, *lab.Balancer)
	}{
		{"the holder of three is lost", false, (*site).isolate},
		{"the holder of a pair is lost", true, (*site).isolate},
		{"HAProxy is killed", false, func(_ *site, b *lab.Balancer) { b.KillHAProxy() }},
	} {
		var took []time.Duration // without and with the dead address
		for _, isDead := range []bool{false, true} {
			err = errors.Join(err, l.onSite(ctx, lab.DigitalOcean, Setup{Pair: c.pair, TwoZones: true}, func(s *site) error {
				s.pause(warmUp)
				if isDead {
					s.filter(s.Router, "forward", "ip daddr "+lab.APIAddress.String()+" drop")
				}
				began := time.Now()
				c.fault(s, s.lb(1))
				asked, err := s.awaitWrites(began, 1)
				took = append(took, asked)
				return err
			}))
		}
		if len(took) < 2 {
			return err
		}
		l.say("%s: the cloud is asked after %v, and with a dead address of the API after %v", c.title, took[0], took[1])
		if took[1]-took[0] >= maxTimeToRequest {
			err = errors.Join(err, fmt.Errorf("%s: the dead address costs %v", c.title, took[1]-took[0]))
		}
	}
	return err
}

// awaitWrites waits until the API has got writes for n addresses since the time began, and returns how long that has taken.
func (s *site) awaitWrites(began time.Time, n int) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, startBound)
	defer cancel()
	err = sandbox.Poll(ctx, "the requests for a move", func(context.Context) error {
		paths := map[string]bool{}
		for _, c := range s.apiLog.listSince(began) {
			if c.method == http.MethodPost {
				paths[c.path] = true
			}
			if len(paths) == n {
				took = c.at.Sub(began).Round(time.Millisecond)
				return nil
			}
		}
		return fmt.Errorf("%d of %d have come", len(paths), n)
	})
	return took, err
}

// awaitRest waits until each address is confirmed at its holder and nothing is wrong, and returns the status.
func (s *site) awaitRest() (status view.Status, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, 3*startBound)
	defer cancel()
	err = sandbox.Poll(ctx, "the cluster to come to rest", func(ctx context.Context) (err error) {
		s.pause(time.Second)
		status, err = s.lb(1).Status(ctx)
		if err == nil && (status.Health != view.HealthOK || !status.IsSettled()) {
			err = errors.New(status.Summarize())
		}
		return err
	})
	return status, err
}

// measureManyAddresses kills the HAProxy of the leader, soon after a start and after a change of the leader. The requests of all members count
// together, as with one token.
func (l *runner) measureManyAddresses(ctx context.Context) error {
	start := time.Now()
	return l.onSite(ctx, lab.DigitalOcean, Setup{IPv6: true, Size: Size{Machines: 9, IPv4: 8, IPv6: 8}}, func(s *site) (missed error) {
		for trial := range 3 {
			status, err := s.awaitRest()
			if err != nil {
				return err
			}
			if trial == 0 {
				l.say("9 members and 16 addresses are at rest after %v", time.Since(start).Round(time.Second))
			}
			held := slices.DeleteFunc(slices.Clone(status.Addresses), func(a view.Address) bool { return a.Holder != status.Addresses[0].Holder })
			b := s.Balancer(held[0].Holder)
			began := time.Now()
			b.KillHAProxy()
			took, err := s.awaitWrites(began, len(held))
			if err != nil {
				return err
			}
			l.say("HAProxy is killed on %s: the requests for its %d addresses have left after %v", b.Name, len(held), took)
			if took > maxTimeToRequest {
				missed = errors.Join(missed, fmt.Errorf("a request for a move has left after %v", took))
			}
			s.pause(warmUp)
			s.inTime(b.StartHAProxy)
		}
		s.pause(time.Minute)
		most := countBusiestMinute(s.apiLog.listSince(start))
		l.say("the busiest minute has had %d requests to the API", most)
		if most > maxRequestsPerMinute {
			missed = errors.Join(missed, fmt.Errorf("%d requests in a minute", most))
		}
		return missed
	})
}

// countBusiestMinute returns the largest number of calls within one minute.
func countBusiestMinute(calls []apiCall) (most int) {
	first := 0
	for last, c := range calls {
		for c.at.Sub(calls[first].at) >= time.Minute {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// measureManyPorts compares 9 members and 16 addresses with one port and with 16. The sites run one after the other, because 18 daemons
// that wake up in the same moment would keep each other from the processors.
func (l *runner) measureManyPorts(ctx context.Context, calm time.Duration) error {
	few, err := l.measureShares(ctx, 1, min(calm, time.Minute))
	if err != nil {
		return err
	}
	many, err := l.measureShares(ctx, 16, calm)
	if err != nil {
		return err
	}
	worst := 0.0
	for i := range many {
		worst = max(worst, many[i]/few[i])
	}
	l.say("with 16 ports, no daemon takes more than %.2f times as much", worst)
	if worst > maxCostOfPorts {
		return errors.New("16 ports cost too much")
	}
	return nil
}

// measureShares returns the percent of a core that each daemon of the largest site takes at rest, the least first. The leader must not
// change in the minute before, nor in the time calm.
func (l *runner) measureShares(ctx context.Context, ports int, calm time.Duration) (shares []float64, err error) {
	err = l.onSite(ctx, lab.Hetzner, Setup{Size: Size{Machines: 9, IPv4: 16, Ports: ports}}, func(s *site) error {
		before, err := s.awaitRest()
		if err != nil {
			return err
		}
		s.pause(time.Minute)
		var used []time.Duration
		for _, b := range s.Balancers {
			used = append(used, s.processorTime(b))
		}
		s.pause(calm)
		for i, b := range s.Balancers {
			shares = append(shares, 100*(s.processorTime(b)-used[i]).Seconds()/calm.Seconds())
		}
		slices.Sort(shares)
		after, err := s.lb(1).Status(ctx)
		l.say("ports %d: the leader takes %.2f %% of a core, and the median member %.2f %%; term %d, and %d after %v",
			ports, shares[len(shares)-1], shares[len(shares)/2], before.Raft.Term, after.Raft.Term, time.Minute+calm)
		if err == nil && after.Raft.Term != before.Raft.Term {
			err = errors.New("the leader has changed")
		}
		return err
	})
	return shares, err
}

// measureManyConnections closes the firewalls while the holder has 100,000 connections. A pause keeps the address there.
func (l *runner) measureManyConnections(ctx context.Context) error {
	return l.onSite(ctx, lab.Hetzner, Setup{}, func(s *site) error {
		s.pause(2 * warmUp)
		atRest := s.measureHolder()
		s.holdConnections(s.lb(1), 100_000)
		s.buoy(s.lb(1), "pause")
		s.firewallOnAll("drop")
		waiting, cancel := context.WithTimeout(ctx, 3*startBound)
		defer cancel()
		if err := sandbox.Poll(waiting, "the address to be cut off", func(ctx context.Context) error {
			s.pause(time.Second)
			status, err := s.lb(2).Status(ctx)
			if err == nil && status.Addresses[0].CutOff == "" {
				err = errors.New(status.Summarize())
			}
			return err
		}); err != nil {
			return errors.Join(s.failure(), err)
		}
		s.pause(time.Minute)
		const rounds = 8
		cutOff := s.processorTime(s.lb(1))
		s.pause(rounds * costRoundTime)
		cutOff = (s.processorTime(s.lb(1)) - cutOff) / rounds
		ratio := float64(cutOff) / float64(atRest)
		l.say("the holder takes %.2f %% of a core at rest, and %.2f %% while it is cut off with 100,000 connections: %.2f times as much",
			percentOfCore(atRest), percentOfCore(cutOff), ratio)
		if ratio > maxCostOfConnections {
			return errors.New("the connections cost too much")
		}
		return nil
	})
}
