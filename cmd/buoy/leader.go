package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
)

func newLeaderCommand(g *globals) *cobra.Command {
	var address, self, asJSON bool
	cmd := &cobra.Command{
		Use:   "leader",
		Short: "Print the leader's name",
		Long: `Print the name of the Raft leader. Exit status 1: there is no leader or, with --self, it is another node.

The leader does not always have the address; in a pair, the standby leads. To find the MASTER, use
"buoy status", or /master on the HTTP port.`,
		Example: `  buoy leader
  buoy leader --self && run-the-nightly-job`,
		Args: cobra.MatchAll(cobra.NoArgs, func(*cobra.Command, []string) error {
			if (address && self) || (address && asJSON) || (self && asJSON) {
				return errors.New("--address, --self and --json cannot be combined")
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error {
			leader, err := g.newClient().Leader(cmd.Context())
			out := cmd.OutOrStdout()
			switch {
			case self && (isError[*fsm.NotLeaderError](err) || (err == nil && !leader.Self)):
				return errSilentFailure
			case err != nil:
				return err
			case self:
				return nil
			case asJSON:
				return output.JSON(out, leader)
			case address:
				fmt.Fprintln(out, leader.Address)
			default:
				fmt.Fprintln(out, leader.ID)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&address, "address", false, "print the leader's host:port instead")
	cmd.Flags().BoolVar(&self, "self", false, "print nothing; exit 0 if this node leads, 1 if not")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
