package main

import (
	"errors"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/cmd/buoy/setup"
)

func newSetupCommand(g *globals) *cobra.Command {
	var o setup.Options
	var bridge bool
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Set up this machine as a member of a cluster",
		Long: `Make this machine a member of a cluster. setup detects the cloud, the addresses
and HAProxy's configuration, asks for the rest, and shows its changes to
haproxy.cfg before it applies them. At the end it prints a code with which the
next machine joins. Without a terminal, flags and files replace the answers.

On AWS it needs no token. It tests the instance's role with a dry run, and
prints the IAM policy if permissions are missing.

It does not create a second cluster: if the address is held by a member of one,
setup stops and prints the command to join it. --take-over creates the cluster
anyway, and takes the address.

You can run it again at any time: it only does what is missing, and resumes an
interrupted join without a new code. On a member it runs the checks of buoy
doctor and offers the repairs that it can make. It fails if a repair is still
needed at the end. If a flag cannot be applied, setup says what to do instead.

On a member, --token-file tests a new API token and installs it, without a
restart. Run it on each balancer.

With --bridge it adds the lines to haproxy.cfg that let the other balancers
relay clients to this one, and enables the bridge. Run it on each balancer.

With --pair, two balancers in a cloud need no third machine. It lists the limits
of a pair, and writes "pair: true" into buoy.yaml. Run it on both.`,
		Example: `  sudo buoy setup
  sudo buoy setup --pair
  sudo buoy setup --bridge
  sudo buoy setup --yes --code-file /root/code
  sudo buoy setup --yes --token-file /root/token`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.Join != "" && o.TakeOver {
				return &usageError{cmd.CommandPath(), errors.New("--join joins a cluster, and --take-over creates one: use only one")}
			}
			if o.Pair && bridge {
				return &usageError{cmd.CommandPath(), errors.New("--pair and --bridge are two steps: run one after the other")}
			}
			if o.Join != "" {
				o.Join, err = parseMemberAddress(o.Join)
				if err != nil {
					return &usageError{cmd.CommandPath(), err}
				}
			}
			s := g.newSetup(cmd, o)
			if !g.doSocketsAgree() {
				s.Socket = g.explicitSocket()
			}
			run := s.Run
			if bridge {
				run = s.Bridge
			}
			err = run(cmd.Context())
			if missing, ok := errors.AsType[*prompt.UnansweredError](err); ok {
				return &usageError{cmd.CommandPath(), missing}
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Join, "join", "", "join the member at this `address`, not the one in the code")
	f.StringVar(&o.Name, "name", "", "the `name` of this machine in the cluster (default: its hostname)")
	f.TextVar(&o.Listen, "listen", netip.Addr{}, "the private `address` of this machine")
	f.Func("ip", "the floating `IPs` to manage", func(text string) error {
		for field := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
			ip, err := netip.ParseAddr(field)
			if err != nil {
				return err
			}
			o.IPs = append(o.IPs, ip)
		}
		return nil
	})
	f.BoolVar(&o.Witness, "witness", false, "join as a witness, which votes but never holds the address")
	f.BoolVar(&o.Pair, "pair", false, "this machine is one of only two balancers in a cloud")
	f.BoolVar(&o.TakeOver, "take-over", false, "create a cluster, and take the address even if another machine holds it")
	f.BoolVar(&o.Layer2, "layer2", false, "share an address of this network, even in an unknown cloud")
	f.BoolVar(&o.Replace, "replace", false, "replace the member that has this machine's name")
	f.StringVar(&o.TokenFile, "token-file", "", "read the API token from this `file`; - is standard input")
	f.StringVar(&o.CodeFile, "code-file", "", "read the code of buoy invite from this `file`; - is standard input")
	f.BoolVar(&o.NoToken, "no-token", false, "do not pass the API token on to the next machine")
	f.BoolVar(&bridge, "bridge", false, "add the lines for the bridge to haproxy.cfg, and enable it")
	f.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
	f.BoolVar(&o.Print, "print", false, "show what would be changed, and change nothing")
	return cmd
}

// newSetup returns a run of setup on this machine, which talks to the user of cmd.
func (g *globals) newSetup(cmd *cobra.Command, o setup.Options) *setup.Setup {
	return &setup.Setup{
		Options: o, Config: g.config, Version: version, Out: cmd.OutOrStdout(), Machine: setup.ThisMachine(),
		Client:   func() setup.Daemon { return g.newClient() },
		Terminal: prompt.Terminal{In: cmd.InOrStdin(), Out: cmd.ErrOrStderr()},
	}
}
