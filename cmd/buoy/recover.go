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
		Short: "Continue with this node alone when most members are gone for good",
		Long: `Make this node the only member of its cluster, after the majority was lost for good. Without a
majority there is no other way to remove the lost members. Stop this daemon first. The
command is refused if any other member answers. It keeps a copy of the old state. In a pair,
the majority is the one member that has the vote.

A member that does not answer may only be cut off. So the command asks the cloud, and tries the
address. It is also refused if a lost member has the address and accepts clients there, or moves
it meanwhile. --force overrides only this refusal.

A former member that returns and reaches this cluster gives up the old one, and "buoy status"
there says how to join again. If most former members return and do not reach this cluster, there
are two clusters, and both move the address.`,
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
	cmd.Flags().BoolVar(&o.Force, "force", false, "go on although a lost member serves the address, or moves it")
	return cmd
}
