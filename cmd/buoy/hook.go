package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
)

func newHookCommand(g *globals) *cobra.Command {
	var yes bool
	test := &cobra.Command{
		Use:   "test STATE",
		Short: "Run the hooks for a state, and show their results",
		Long: `Make the daemon run the hooks for the state master, backup, fault or stop, without changing the node's
state. The scripts really run, with BUOY_TEST=1 in their environment. Exit status 1: a hook failed.`,
		Example: `  buoy hook test master
  buoy hook test fault --yes`,
		ValidArgs: []string{"master", "backup", "fault", "stop"},
		Args:      withUsageError(cobra.MatchAll(exactArgs(1), requireValidArg)),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, state := g.newClient(), fsm.VRRP(strings.ToUpper(args[0]))
			if err := client.TestHooks(cmd.Context(), state, false, output.Steps(cmd.ErrOrStderr())); err != nil {
				return err
			}
			output.Progress(cmd.ErrOrStderr(), "the daemon is about to run this, with BUOY_TEST=1")
			if err := promptToContinue(cmd, yes, "no hook was run"); err != nil {
				return err
			}
			return client.TestHooks(cmd.Context(), state, true, func(result string) { fmt.Fprintln(cmd.OutOrStdout(), result) })
		},
	}
	test.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return newCommandGroup("hook", "Test the hooks", test)
}
