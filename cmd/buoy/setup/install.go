package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/user"

	"github.com/buoy-lb/buoy/cmd/buoy/ask"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// Options are the flags. Without a terminal, they replace the answers.
type Options struct {
	Join      string       // host:port of a member; "": the code has it, or this is the first machine
	Name      string       // of this machine
	Listen    netip.Addr   // its address for the other members
	IPs       []netip.Addr // the floating IPs
	Witness   bool         // it only votes
	TakeOver  bool         // it begins a cluster even if another machine has the address
	Replace   bool         // it takes the place of the member of its name
	TokenFile string       // "-": standard input
	CodeFile  string       // likewise
	NoToken   bool         // the next machine gets no token
	Yes       bool         // do not ask whether to go on
	Print     bool         // change nothing
}

// Setup is one run of the command.
type Setup struct {
	Options
	Config   string // the path of buoy.yaml
	Version  string
	Terminal ask.Terminal
	Out      io.Writer
	Client   func() *api.Local

	haproxyFile string // the path of haproxy.cfg
	code        string // of buoy invite; "": not known yet
	token       string // likewise, for the cloud's API
}

// errNothing ends a run in which the operator has decided not to go on.
var errNothing = errors.New("nothing was changed")

// Run makes this machine a member, or adds what it lacks as one.
func (s *Setup) Run(ctx context.Context) error {
	if err := s.mayChange(); err != nil {
		return err
	}
	m, err := s.look(ctx)
	if err != nil {
		return err
	}
	if m.isMember() {
		return s.complete(ctx, m)
	}
	p, err := s.plan(ctx, m)
	if err != nil {
		return err
	}
	if err := s.confirm(ctx, p); err != nil || s.Print {
		return err
	}
	return s.carryOut(ctx, m, p)
}

// plan returns all that is to be changed here, after the questions that this takes.
func (s *Setup) plan(ctx context.Context, m *facts) (*plan, error) {
	if m.config != nil && !s.isElsewhere(ctx, m) {
		return s.planFiles(ctx, m)
	}
	if err := s.findCode(ctx, m); err != nil {
		return nil, err
	}
	switch {
	case s.Join != "" || s.code != "":
		return s.planJoin(ctx, m)
	default:
		return s.planFirst(ctx, m)
	}
}

// mayChange returns an error if this process cannot install anything.
func (s *Setup) mayChange() error {
	if os.Geteuid() != 0 && s.Print {
		return errors.New("only root can read how HAProxy runs: run sudo buoy setup --print")
	}
	if os.Geteuid() != 0 {
		return errors.New("setup changes the system: run sudo buoy setup")
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return remedy.Add(errors.New("systemd does not run here, as in a container"), "write the files by hand: /usr/share/doc/buoy/docs/by-hand.md")
	}
	if _, err := user.Lookup(daemonUser); err != nil {
		return remedy.Add(fmt.Errorf("there is no user %s", daemonUser), "install the package: apt install ./buoy_*.deb")
	}
	return nil
}

// say prints a line for people, or several.
func (s *Setup) say(format string, args ...any) {
	fmt.Fprintln(s.Out, oneline.CleanLines(fmt.Sprintf(format, args...)))
}

// complete adds what a member lacks, and says what can be done next.
func (s *Setup) complete(ctx context.Context, m *facts) error {
	status := m.status
	if s.Join != "" && s.isElsewhere(ctx, m) {
		leave := "sudo buoy leave"
		if len(status.Members) == 1 { // it cannot leave
			leave = "sudo systemctl stop buoy && sudo rm -r /var/lib/buoy && sudo systemctl start buoy"
		}
		return remedy.Add(fmt.Errorf("%s is in another cluster than %s", status.Self, s.Join), "to join that one, first leave this one: %s", leave)
	}
	if s.Join != "" {
		s.say("%s is already in cluster %s.", status.Self, status.Cluster)
	}
	if err := s.awaitStatus(ctx, catchUpTimeout, "waiting until this node has caught up", hasPlace); err != nil {
		return remedy.Add(errors.New("this node has lost contact with its cluster"), "see why: buoy status")
	}
	p := &plan{do: stay, haproxy: m.missingLines(ctx)}
	if len(p.haproxy.Added) == 0 {
		if m.config.Provider.Cloud != nil && status.Paused == nil {
			if err := s.awaitAddresses(ctx, m); err != nil {
				return err
			}
		}
		s.say("%s is in cluster %s (%s), and nothing is missing. To add a machine:\n    sudo buoy invite",
			status.Self, status.Cluster, voters(status.Raft.Voters))
		return nil
	}
	if err := s.confirm(ctx, p); err != nil || s.Print {
		return err
	}
	return s.changeHAProxy(ctx, m, p)
}

func voters(n int) string {
	if n == 1 {
		return "1 voter"
	}
	return fmt.Sprintf("%d voters", n)
}
