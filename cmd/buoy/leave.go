package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

func newLeaveCommand(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "leave",
		Short: "Remove this node from the cluster permanently",
		Long: `Remove this node from its cluster permanently, after moving the address to another balancer. It is
refused if no other balancer can take over and serve the clients, if no member can write to the cloud
to move the address away, or if the others would lose their quorum. The daemon keeps running, ready
for "buoy join". For maintenance, use "buoy drain" instead.`,
		Example: `  buoy leave && systemctl disable --now buoy`,
		RunE:    g.onMember(runLeave),
	}
}

func runLeave(cmd *cobra.Command, _ []string, client *api.Local, _ view.Status) error {
	before, err := waitOutObstacles(cmd.Context(), cmd.ErrOrStderr(), client.Status, findLeaveObstacle)
	if err != nil {
		return fmt.Errorf("this node cannot leave, and nothing was changed: %w", err)
	}
	if err := client.Leave(cmd.Context(), output.Steps(cmd.ErrOrStderr())); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s has left cluster %s\n", before.Self, before.Cluster)
	for _, line := range before.DescribeLosses(before.Self, "sudo buoy join "+before.PartnerOf(before.Self).Address) {
		fmt.Fprintln(cmd.OutOrStdout(), line)
	}
	// The daemon now starts again as a new node. Wait for that, so that the next command reaches the daemon. A timeout is no
	// error, because the node has left in any case.
	ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Second)
	defer cancel()
	_, _ = api.AwaitStatus(ctx, client.Status, func(s view.Status) string {
		if s.Raft.Voters > 0 {
			return "still a member"
		}
		return ""
	})
	return nil
}

func newRemoveCommand(g *globals) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a dead member from the cluster",
		Long: `Remove a member that is gone for good, so that it no longer counts for the quorum. If it is still up,
run "buoy leave" there instead, or use --force. A removed machine that comes back is no longer a
member, but it still has the cluster's secret: replace the secret if you do not trust the machine.`,
		Example:           `  buoy remove lb3`,
		Args:              exactArgs(1),
		ValidArgsFunction: completeMembers(g, func(view.Member) bool { return true }),
		RunE: g.onMember(func(cmd *cobra.Command, args []string, client *api.Local, _ view.Status) error {
			if _, err := client.Do(cmd.Context(), fsm.Request{Kind: fsm.RequestRemove, Member: args[0], Force: force}); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s is no longer a member\n", args[0])
			return nil
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if it is still up")
	return cmd
}
