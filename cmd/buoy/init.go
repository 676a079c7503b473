package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

func newInitCommand(g *globals) *cobra.Command {
	var takeOver, paused bool
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Make this node the first member of a new cluster",
		Long: `Make this node the first member of a new cluster. Run this once, on one node; the others join it.

It is refused if the machine that has the address belongs to another cluster, because the two
clusters would fight over the address. --take-over skips this check.

With --paused, the new cluster only watches until "buoy resume", for example next to keepalived.`,
		Example: `  buoy init
  buoy status`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client := g.newClient()
			if output.IsTerminal(cmd.ErrOrStderr()) {
				slow := time.AfterFunc(time.Second, func() {
					output.Progress(cmd.ErrOrStderr(), "asking the cloud which machine has the address")
				})
				defer slow.Stop()
			}
			notes, err := client.Init(cmd.Context(), takeOver, paused)
			for _, note := range notes {
				output.Progress(cmd.ErrOrStderr(), "%s", note)
			}
			if err != nil {
				return err
			}
			status, err := client.Status(cmd.Context())
			if err != nil {
				return fmt.Errorf("the cluster is formed, but: %w", err)
			}
			self, _ := status.Member(status.Self)
			fmt.Fprintf(cmd.OutOrStdout(), "cluster %s formed; %s is its first member\non each further node: buoy join %s\n",
				status.Cluster, status.Self, self.Address)
			return nil
		},
	}
	cmd.Flags().BoolVar(&takeOver, "take-over", false, "create the cluster even if another one has the address")
	cmd.Flags().BoolVar(&paused, "paused", false, "start paused: do not move the address until buoy resume")
	return cmd
}
