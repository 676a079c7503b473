package main

import (
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/demo"
)

func newDemoCommand() *cobra.Command {
	var keep bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Watch failovers in a local cluster with a fake cloud",
		Long: `Start three buoy daemons, each with a real HAProxy, and a fake DigitalOcean cloud. The demo then kills
HAProxy, freezes the leader and moves the address by hand, and shows what a client sees. It uses only
loopback addresses, needs no account, and cleans up when it ends. The step with the bridge needs root.

Exit status 0: the cluster recovered from every fault.`,
		Example: "  buoy demo\n  buoy demo --keep",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP) // main handles SIGINT and SIGTERM.
			defer stop()
			return demo.Run(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr(), keep)
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the cluster running until Ctrl-C, and suggest commands to try")
	return cmd
}
