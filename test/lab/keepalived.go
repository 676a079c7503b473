package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/haproxyfile"
)

// Keepalived is Debian's keepalived with notify_master calling a program that asks the
// cloud once and never again, as the set-ups that buoy replaces do.
type Keepalived struct {
	// ID is the system's key, and its name in a report.
	ID string
	// Version is VRRP's, 2 or 3; Advert the interval of adverts in seconds.
	Version int
	Advert  string
	// Check is how keepalived finds out whether HAProxy runs.
	Check Check
	// Monitor adds a script that requests HAProxy's monitor URL, as often and as patiently as buoy's check.
	Monitor bool
	// Multicast sends the adverts to the group instead of to each peer. Authenticated signs them, which needs version 2.
	Multicast, Authenticated bool
	// TracksPublicLink gives up the address when the public interface goes down.
	TracksPublicLink bool
}

// Check is a way to find out whether HAProxy runs.
type Check int

// The checks of keepalived.
const (
	ByKernel Check = iota // track_process
	ByPidof               // pidof, every 2 s
	BySignal              // kill -0, every second
)

// Tuned is the set-up of keepalived that buoy is compared with. A backup takes over after 3.45 intervals without an advert, so
// it tolerates a pause of 2.45 intervals. That is 0.6 s, as for buoy's followers with SetupTiming.
var Tuned = Keepalived{ID: "tuned", Version: 3, Advert: "0.25"}

// withMonitor returns k with the script that asks the monitor URL. It costs much processor time, so keepalived gets it only for
// faults that leave the process alive.
func (k Keepalived) withMonitor() Keepalived {
	k.Monitor = true
	return k
}

func (w *World) runsKeepalived() bool {
	_, is := w.system.(Keepalived)
	return is
}

// Key is the system's short name.
func (k Keepalived) Key() string { return k.ID }

// Prepare writes keepalived's scripts.
func (k Keepalived) Prepare(_ context.Context, b *Balancer) error {
	return errors.Join(
		// A wrapper: keepalived 2.2 resolves /bin/pidof to killall5, which it links to.
		b.writeScript("chk_haproxy", "exec pidof "+b.haproxyName),
		b.writeScript("chk_monitor", MonitorCommand("http://127.0.0.1"+haproxyfile.MonitorPath)),
		b.writeScript("assign", "exec "+b.assignCommand(strconv.Itoa(b.Droplet))),
	)
}

// writeConfig writes keepalived.conf, which names the present peers and HAProxy's present process.
func (k Keepalived) writeConfig(b *Balancer) error {
	// keepalived 2.2 insists on a virtual address. It gets an unused one, unless it must add the floating IP.
	node := KeepalivedNode{
		Keepalived: k, Name: b.Name, Interface: "vpc", Namespace: b.Host.Namespace, Dir: b.Dir,
		Priority: b.Priority, Private: b.Private, Address: "10.114.0.100/24",
	}
	if network := b.world.opts.Public; network == Hetzner || network == Layer2 {
		node.Address = FloatingIP.String() + "/32 dev pub"
		for _, ip := range b.world.opts.floatingIPs()[1:] {
			if network == Layer2 && ip.Is4() {
				node.Excluded = append(node.Excluded, ip.String()+"/32 dev pub")
			}
		}
	}
	switch k.Check {
	case ByKernel:
		node.Process = b.haproxyName
	case ByPidof:
		node.Script, node.Interval = b.Path("chk_haproxy"), 2
	case BySignal:
		node.Script, node.Interval = fmt.Sprint("/bin/kill -0 ", b.HAProxy.PID()), 1
	}
	for _, other := range b.world.Balancers {
		if other != b {
			node.Peers = append(node.Peers, other.Private)
		}
	}
	text, err := node.FormatConfig()
	return errors.Join(err, os.WriteFile(b.configFile(), []byte(text), 0o644))
}

// Start runs the daemon. Its log gets the time of each line, which its own lacks below
// the second.
func (k Keepalived) Start(b *Balancer) (*sandbox.Process, error) {
	if err := k.writeConfig(b); err != nil {
		return nil, err
	}
	log, err := b.logFile("daemon.log")
	if err != nil {
		return nil, err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	// After a kill, the PID files may be left, and its processes until init reaps
	// them: the new keepalived would think that it already runs.
	pids := []string{b.Path("ka.pid"), b.Path("vrrp.pid")}
	for _, file := range pids {
		_ = os.Remove(file) // mostly there is none
	}
	// On no host: net_namespace takes it there.
	argv := []string{"keepalived", "-n", "-l", "-P", "-f", b.configFile(), "-p", pids[0], "-r", pids[1]}
	if len(b.world.opts.floatingIPs()) <= 2 { // A line for each announcement would slow many addresses down.
		argv = append(argv, "-D")
	}
	p, err := b.world.start(nil, inheritNice(0), write, nil, argv...)
	write.Close() // the child has its own
	if err != nil {
		return nil, errors.Join(err, read.Close(), log.Close())
	}
	b.logs = append(b.logs, read)
	b.logging.Go(func() {
		defer log.Close()
		defer read.Close()
		for lines := bufio.NewScanner(read); lines.Scan(); {
			fmt.Fprintf(log, "%d %s\n", clock.Boottime(), lines.Text())
		}
	})
	return p, nil
}

// Answers waits until the instance has a state.
func (k Keepalived) Answers(ctx context.Context, b *Balancer) error {
	return sandbox.Poll(ctx, "keepalived of "+b.Name, func(context.Context) error {
		if !b.Daemon.Running() {
			return fmt.Errorf("it has ended: %s", b.Tail("daemon.log", 3))
		}
		if b.state() == "" {
			return fmt.Errorf("no state yet: %s", b.Tail("daemon.log", 3))
		}
		return nil
	})
}

// Form does nothing: VRRP needs no joining.
func (Keepalived) Form(context.Context, *World) error { return nil }

// AtRest requires one master, and that all others are backups.
func (k Keepalived) AtRest(_ context.Context, w *World, holder *Balancer) error {
	for _, b := range w.Balancers {
		want := "BACKUP"
		switch {
		case b == holder:
			want = "MASTER"
		case !b.cond.Daemon:
			continue
		case !b.cond.Serving:
			want = "FAULT"
		}
		if got := b.state(); got != want {
			return fmt.Errorf("%s is %q, not %s; its log ends with: %s", b.Name, got, want, b.Tail("daemon.log", 2))
		}
	}
	return nil
}

// Stranded compares what the daemons say with where the address is: a master asks the
// cloud when it becomes one, and not again.
func (k Keepalived) Stranded(w *World) bool {
	best := w.best()
	return best != nil && best != w.Holder() && k.AtRest(context.Background(), w, best) == nil
}
