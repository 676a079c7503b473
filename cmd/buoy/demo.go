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
		Short: "Watch three load balancers keep a floating IP, with a fake cloud on this machine",
		Long: `Start three buoy daemons, each with a real HAProxy, and a fake DigitalOcean cloud. All use
loopback addresses: this needs neither root nor an account, and nothing leaves this machine.
Then kill HAProxy, freeze the leader and move the address behind buoy's back, and show who
leads and what a client gets. Without root, the step with the bridge is skipped.

Exit status 0: every step recovered. Everything is stopped and removed at the end, or with
Ctrl-C.`,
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
