package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
)

// Options are the command's flags. Without a terminal, they replace the answers to the prompts.
type Options struct {
	Join      string       // host:port of a member; "" if the code has it, or if this is the first machine
	Name      string       // the name of this machine
	Listen    netip.Addr   // the address at which the other members reach this machine
	IPs       []netip.Addr // the floating IPs
	Witness   bool         // join as a member that only votes
	Pair      bool         // write `pair: true`
	TakeOver  bool         // create a cluster even if another machine has the address
	Layer2    bool         // share an address of the network even in a cloud that buoy does not know
	Replace   bool         // take the place of the member with the same name
	TokenFile string       // the file with the API token; "-" for standard input
	CodeFile  string       // the file with the code; "-" for standard input
	NoToken   bool         // do not pass the API token on to the next machine
	Yes       bool         // do not prompt for confirmation
	Print     bool         // change nothing
}

// Setup is one run of the command.
type Setup struct {
	Options
	Config   string // the path of buoy.yaml
	Socket   string // the daemon's socket, if the operator has named another one than buoy.yaml does
	Version  string
	Terminal prompt.Terminal
	Out      io.Writer
	Client   func() Daemon
	Machine  Machine

	daemonUID   int    // the daemon's user, who owns the secrets
	haproxyFile string // the path of haproxy.cfg
	code        string // the code from `buoy invite`; "" until it is known
	addsBridge  bool   // this run is `buoy setup --bridge`
	hasRepaired bool   // this run has made a repair
	hasInvited  bool   // this run has printed a code
	token       string // the API token that was typed in place of a code, or ""

	// joinsOnlyIfNew says that Join comes from a code, which may be the one with which a stopped member joined long ago.
	joinsOnlyIfNew bool
}

// errNothingChanged ends a run in which the operator has decided not to go on.
var errNothingChanged = errors.New("nothing was changed")

// Run makes this machine a member. If it is a member already, Run offers the repairs that it needs.
func (s *Setup) Run(ctx context.Context) error {
	if len(s.IPs) > limits.MaxFloatingIPs {
		return fmt.Errorf("--ip: %s", config.DescribeTooManyIPs(len(s.IPs)))
	}
	m, err := s.gatherFacts(ctx)
	if err != nil {
		return err
	}
	defer s.printUnusedNoToken(m)
	if m.haproxy != nil {
		if note := m.haproxy.DescribeUncheckedServers(); note != "" {
			s.printText("Note: %s.", note)
		}
	}
	if m.isMember() {
		return errors.Join(s.forgetJoin(), s.updateMember(ctx, m))
	}
	if s.Pair && m.config == nil && m.haproxy == nil {
		return refusePair(obstacleWitness)
	}
	p, err := s.makePlan(ctx, m)
	if err != nil {
		return err
	}
	if err := s.requireInterfaces(m.config); err != nil {
		return err
	}
	if err := s.reviewOwnAddress(m, p); err != nil {
		return err
	}
	s.printSharedNetwork(m.config)
	s.printUnappliedFlags(ctx, m, p.action)
	if err := s.confirmPlan(ctx, p); err != nil || s.Print {
		return err
	}
	return s.applyPlan(ctx, m, p)
}

// makePlan prompts for what is still unknown, and returns all changes that this machine needs.
func (s *Setup) makePlan(ctx context.Context, m *machineFacts) (*plan, error) {
	member := peernet.AddressIn(s.code)
	hasOnlyCode := s.Join == "" && m.config != nil && config.IsHostPort(member)
	if hasOnlyCode {
		s.Join = member // A machine that has left its cluster, or has stopped halfway, joins the member that the code names.
	}
	interrupted, err := s.resumeJoin(m)
	if err != nil {
		return nil, err
	}
	s.joinsOnlyIfNew = hasOnlyCode && !interrupted
	if m.config != nil && !s.belongsToOtherCluster(ctx, m) {
		return s.planWithExistingConfig(ctx, m)
	}
	if err := s.confirmUnknownKeepalived(ctx, m); err != nil { // It comes before a code is used up.
		return nil, err
	}
	if !interrupted && s.CodeFile == "" {
		// An interrupted join skips this prompt: planJoin prompts for the code, and accepts no token.
		if err := s.readCodeOrToken(ctx, m); err != nil {
			return nil, err
		}
	}
	if interrupted || s.Join != "" || s.CodeFile != "" || s.code != "" {
		return s.planJoin(ctx, m)
	}
	return s.planFirst(ctx, m)
}

// printText prints one or more lines for people. A line that is too long for the terminal is broken between words, unless it
// is indented, and never within double quotes.
func (s *Setup) printText(format string, args ...any) {
	output.Entry(s.Out, "", fmt.Sprintf(format, args...))
}

// describeSize returns the size of a cluster in words. The number of voters says nothing about the size of a pair.
func describeSize(status view.Status) string {
	if status.Pair {
		return "a pair"
	}
	return view.FormatCount(status.Raft.Voters, "voter")
}
