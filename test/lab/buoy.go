package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/variant"
)

// verifyInterval is how often buoy looks whether the address is still its own, unless
// Options.Verify says otherwise: the least that its configuration allows.
const verifyInterval = 5 * time.Second

// DefaultVerify is buoy's default for that interval.
const DefaultVerify = 30 * time.Second

// SetupTiming is the value of `timing` that `buoy setup` writes.
var SetupTiming = strings.TrimPrefix(config.NewClusterTiming, "timing: ")

func (o Options) verify() time.Duration { return cmp.Or(o.Verify, verifyInterval) }

// repair is how soon buoy has to see that the address was moved away: by the hint of the
// machine that has lost it (3 s of doubt, a second to ask, the metadata's lag) or by
// its regular look, a fifth later than its interval at most; and room for a busy machine.
func (o Options) repair() time.Duration {
	const hinted, room = 5 * time.Second, 3 * time.Second
	look := o.verify() + o.verify()/5
	if o.NoHints {
		return look + room
	}
	return min(hinted, look) + room
}

// Buoy is the program of this repository, configured as docs/by-hand.md says.
type Buoy struct{}

// Key is "buoy".
func (Buoy) Key() string { return "buoy" }

// Start runs the daemon as its unit does: without root, and ahead of what else runs there.
func (Buoy) Start(b *Balancer) (*sandbox.Process, error) {
	o := b.world.opts
	env := []string{"SSL_CERT_FILE=" + b.world.caFile, "https_proxy=", "HTTPS_PROXY=", "http_proxy=", "HTTP_PROXY=", "no_proxy=", "NO_PROXY="}
	if o.Proxy {
		env = append(env, "HTTPS_PROXY=http://"+proxyAddress)
	}
	if o.Light {
		env = append(env, "SSL_CERT_DIR=/nonexistent") // Reading the machine's certificates would cost much of a daemon's start.
	}
	if o.Stepped {
		// It starts at the right time of day.
		if err := variant.StepClock(b.clockFile(), 0); err != nil {
			return nil, err
		}
		env = append(env, variant.ClockVariable+"="+b.clockFile())
	}
	capabilities := "-all"
	if o.Public == Layer2 {
		capabilities = "+net_admin,+net_raw"
	}
	argv := withoutRoot(capabilities, b.command("run"))
	if o.TwoZones {
		hosts := fmt.Sprintf("%[1]s %[3]s\n%[2]s %[3]s\n", APIAddress, APIAddress.Next(), apiName)
		if err := os.WriteFile(b.Path("hosts"), []byte(hosts), 0o644); err != nil {
			return nil, err
		}
		argv = append([]string{"unshare", "--mount", "sh", "-ec", `mount --bind "$0" /etc/hosts; exec "$@"`, b.Path("hosts")}, argv...)
	}
	return b.StartProgram(-10, "daemon.log", env, argv...)
}

// command returns the command line of buoy on this balancer.
func (b *Balancer) command(args ...string) []string {
	return append([]string{b.program(), "--config", b.configFile()}, args...)
}

// program is the build of buoy that this balancer runs.
func (b *Balancer) program() string {
	if b.upgraded {
		return b.world.opts.Next
	}
	return b.world.opts.Binary
}

// Answers waits for the administration socket.
func (Buoy) Answers(ctx context.Context, b *Balancer) error {
	return sandbox.Poll(ctx, "the daemon of "+b.Name+" to answer", func(ctx context.Context) error {
		if !b.Daemon.Running() {
			return fmt.Errorf("it has ended: %s", b.Tail("daemon.log", 3))
		}
		_, err := b.Status(ctx)
		return err
	})
}

// Status returns the status that this balancer's daemon reports on its local socket.
func (b *Balancer) Status(ctx context.Context) (view.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return api.NewLocal(b.socket()).Status(ctx)
}

// Tail returns the end of a log.
func (b *Balancer) Tail(log string, lines int) string {
	text, err := os.ReadFile(b.Path(log))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// Buoy runs the buoy command with args on this balancer's host.
func (b *Balancer) Buoy(ctx context.Context, args ...string) error {
	if err := run(ctx, b.Host, b.command(args...)...); err != nil {
		return fmt.Errorf("buoy %s on %s: %w", strings.Join(args, " "), b.Name, err)
	}
	return nil
}

// Form does what an operator does: init on the first, join on the others.
func (Buoy) Form(ctx context.Context, w *World) error {
	if err := w.Balancers[0].Buoy(ctx, "init"); err != nil {
		return err
	}
	w.acknowledge(checker.Ack{At: clock.Boottime(), Member: w.Balancers[0].Name})
	if w.opts.Preassigned { // Otherwise a member that joins could get the address first.
		if err := w.Balancers[0].awaitMaster(ctx); err != nil {
			return err
		}
	}
	for _, b := range w.Balancers[1:] {
		if err := b.Join(ctx, w.Balancers[0]); err != nil {
			return err
		}
	}
	return nil
}

func (b *Balancer) awaitMaster(ctx context.Context) error {
	return sandbox.Poll(ctx, b.Name+" to have the address", func(ctx context.Context) error {
		status, err := b.Status(ctx)
		if own, _ := status.Member(b.Name); err == nil && own.State != view.StateMaster {
			return fmt.Errorf("it is %s", own.State)
		}
		return err
	})
}

// Join makes the balancer's daemon a member through another one.
func (b *Balancer) Join(ctx context.Context, through *Balancer, flags ...string) error {
	if err := b.Buoy(ctx, append([]string{"join", through.Private.String()}, flags...)...); err != nil {
		return err
	}
	b.world.acknowledge(checker.Ack{At: clock.Boottime(), Member: b.Name})
	return nil
}

// acknowledge records what a balancer has been told of its membership.
func (w *World) acknowledge(a checker.Ack) {
	w.Record.mu.Lock()
	defer w.Record.mu.Unlock()
	w.Record.acks = append(w.Record.acks, a)
}

// AtRest asks every daemon that runs.
func (Buoy) AtRest(ctx context.Context, w *World, holder *Balancer) error {
	for _, b := range w.Balancers {
		if !b.cond.Daemon || !b.cond.Voter {
			continue
		}
		s, err := b.Status(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
		if err := b.contentWith(s, holder); err != nil {
			return fmt.Errorf("%s says: %w", b.Name, err)
		}
	}
	return nil
}

// contentWith compares what the balancer's daemon says with the truth.
func (b *Balancer) contentWith(s view.Status, holder *Balancer) error {
	leader := b.world.leaderBeside(holder)
	if s.Raft.Leader != leader.Name && leader.cond.API { // A member that cannot write does not lead.
		return fmt.Errorf("leader is %q", s.Raft.Leader)
	}
	if leader != holder && s.Raft.Voters != 1 {
		return fmt.Errorf("the pair has %d voters", s.Raft.Voters)
	}
	if (b == holder || b == leader) && len(s.Addresses) > 0 && s.Addresses[0].State != view.AddressClaimed {
		return fmt.Errorf("the address is %s", s.Addresses[0].State)
	}
	for _, other := range b.world.Balancers {
		m, ok := s.Member(other.Name)
		switch {
		case !other.cond.Voter:
			if ok {
				return fmt.Errorf("%s is a member still", other.Name)
			}
		case !ok:
			return fmt.Errorf("%s is not a member", other.Name)
		case other == holder && m.State != view.StateMaster:
			return fmt.Errorf("%s is %s", other.Name, m.State)
		case b == leader && m.Eligible != other.cond.fit():
			return fmt.Errorf("%s is %s: %s", other.Name, m.State, m.Reason)
		}
	}
	return nil
}

// Stranded is never so for long: whoever leads goes on looking.
func (Buoy) Stranded(*World) bool { return false }
