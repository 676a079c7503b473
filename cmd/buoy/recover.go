package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

func newRecoverCommand(g *globals) *cobra.Command {
	o := daemon.RecoverOptions{Version: version}
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue with this node alone after losing the quorum for good",
		Long: `Make this node the only member of its cluster, after most members were lost for good. In a pair, use it
if the member with the vote is lost. Stop this node's daemon first. A copy of the old state is kept.
With layer2, a holder that has kept the address without a majority loses it until its daemon runs again.

The command is refused if any other member answers. A silent member may only be isolated, so it is also
refused if a lost member still serves or moves the address. --force overrides only the second check.

A former member that comes back and reaches this node gives up the old cluster, and "buoy status" there
says how to rejoin. If most former members come back and cannot reach this node, you have a split
brain: two clusters that both move the address.`,
		Example: `  sudo systemctl stop buoy
  sudo -u buoy buoy recover
  sudo systemctl start buoy`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(g.config)
			if err != nil {
				return err
			}
			output.Progress(cmd.ErrOrStderr(), "checking that no other member answers")
			o.Progress = func(format string, args ...any) { output.Progress(cmd.ErrOrStderr(), format, args...) }
			r, err := daemon.Recover(cmd.Context(), cfg, o)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s is the only member of cluster %s now; start its daemon\n", cfg.Node.ID, cfg.Cluster)
			if len(r.Former) > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "removed %s; if one returns, \"buoy status\" there says how to join again\n", strings.Join(r.Former, ", "))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "copy of the old state: %s\n", r.Backup)
			return nil
		},
	}
	cmd.Flags().BoolVar(&o.Force, "force", false, "continue even if a lost member still serves or moves the address")
	return cmd
}
