package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
)

// Options are the flags. Without a terminal, they replace the answers.
type Options struct {
	Join      string       // host:port of a member; "": the code has it, or this is the first machine
	Name      string       // of this machine
	Listen    netip.Addr   // its address for the other members
	IPs       []netip.Addr // the floating IPs
	Witness   bool         // it only votes
	TakeOver  bool         // it begins a cluster even if another machine has the address
	Layer2    bool         // it shares an address of its network even in a cloud that buoy does not know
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
	Terminal prompt.Terminal
	Out      io.Writer
	Client   func() Daemon
	Machine  Machine

	daemonUID   int    // owns the secrets
	haproxyFile string // the path of haproxy.cfg
	code        string // of buoy invite; "": not known yet
	token       string // likewise, for the cloud's API
}

// errNothing ends a run in which the operator has decided not to go on.
var errNothing = errors.New("nothing was changed")

// Run makes this machine a member, or adds what it lacks as one.
func (s *Setup) Run(ctx context.Context) error {
	m, err := s.look(ctx)
	if err != nil {
		return err
	}
	if m.isMember() {
		return errors.Join(s.forgetJoin(), s.complete(ctx, m))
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
	interrupted, err := s.resumeJoin(m)
	if err != nil {
		return nil, err
	}
	if m.config != nil && !s.isElsewhere(ctx, m) {
		return s.planFiles(ctx, m)
	}
	if !interrupted || s.CodeFile != "" { // Otherwise planJoin asks for the code, and for nothing else.
		if err := s.findCode(ctx, m); err != nil {
			return nil, err
		}
	}
	switch {
	case interrupted || s.Join != "" || s.code != "":
		return s.planJoin(ctx, m)
	default:
		return s.planFirst(ctx, m)
	}
}

// say prints a line for people, or several. A line that is too long for the terminal is broken between words, unless it is
// indented, and never within double quotes.
func (s *Setup) say(format string, args ...any) {
	output.Entry(s.Out, "", fmt.Sprintf(format, args...))
}

func voters(n int) string {
	if n == 1 {
		return "1 voter"
	}
	return fmt.Sprintf("%d voters", n)
}
