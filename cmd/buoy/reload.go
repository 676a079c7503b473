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
		Short: "Apply the configuration file",
		Long: `Make the daemon read its configuration again, and the files that it names. The address moves
only if another node is now better. If there is an error, or a change that needs a
restart, nothing changes. "systemctl reload buoy" runs this command.

Exit status 2: the new configuration was refused, and the old one stays in use. 1: the
daemon has not answered.`,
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
