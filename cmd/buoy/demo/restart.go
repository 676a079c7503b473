package demo

import (
	"context"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
)

// restartDelay gives the user time to look at a fault before the demo repairs it.
const restartDelay = 15 * time.Second

// service is a program that the demo keeps running, in place of systemd.
type service struct {
	name     string
	process  func() *sandbox.Process
	start    func(context.Context) error
	lastSeen time.Time // when it was last running, or last started
}

// restartKilledProcesses restarts each HAProxy and each daemon that has been gone for restartDelay, until ctx ends.
func (d *demo) restartKilledProcesses(ctx context.Context) {
	var services []*service
	for _, n := range d.cluster.Nodes() {
		services = append(services,
			&service{"HAProxy on " + n.Name, func() *sandbox.Process { return n.HAProxy }, n.StartHAProxy, time.Now()},
			&service{"buoy on " + n.Name, func() *sandbox.Process { return n.Daemon }, n.StartDaemon, time.Now()})
	}
	for clock.Sleep(ctx, refreshInterval) == nil {
		for _, s := range services {
			if s.process().Running() {
				s.lastSeen = time.Now()
			} else if time.Since(s.lastSeen) >= restartDelay {
				d.restartService(ctx, s)
			}
		}
	}
}

// restartService starts s, and prints the outcome. A failure does not end the demo: the user may have broken a configuration
// file, and can repair it before the next attempt.
func (d *demo) restartService(ctx context.Context, s *service) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	s.lastSeen = time.Now()
	if err := s.start(ctx); err != nil {
		d.screen.printEvent("cannot restart %s: %v", s.name, err)
		return
	}
	d.screen.printEvent("restarted %s as process %d", s.name, s.process().PID())
}
