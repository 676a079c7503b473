package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/fsm"
)

func newReloadCommand(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "reload",
		Short: "Reload the configuration file",
		Long: `Make the daemon reread its configuration and the files that it names, as "systemctl reload buoy" does.
If the file has an error, or a change that needs a restart, the old configuration stays in use.

Exit status 1: the daemon did not answer. 2: the new configuration was refused.`,
		Example: `  buoy reload || buoy check`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			changed, err := g.newClient().Reload(cmd.Context())
			if refused, ok := errors.AsType[*fsm.RefusedError](err); ok {
				return &reloadError{refused}
			}
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "reloaded: "+cmp.Or(strings.Join(changed, ", "), "nothing to change"))
			return nil
		},
	}
}

// reloadError is the daemon's refusal of a configuration.
type reloadError struct{ error }

func (e *reloadError) Error() string { return "not reloaded: " + e.error.Error() }
