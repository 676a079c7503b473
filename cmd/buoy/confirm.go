package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
)

// confirm asks the operator whether to go on, unless yes is set. If the answer is no, the error is nothing, which says
// what has not happened.
func confirm(cmd *cobra.Command, yes bool, nothing string) error {
	if yes {
		return nil
	}
	goOn, err := prompt.Terminal{In: cmd.InOrStdin(), Out: cmd.ErrOrStderr()}.Confirm(cmd.Context(), "buoy: continue?", false, "--yes")
	if _, nobody := errors.AsType[*prompt.UnansweredError](err); nobody {
		return &usageError{cmd.CommandPath(), fmt.Errorf("%s: %w", nothing, err)}
	}
	if err == nil && !goOn {
		err = errors.New(nothing)
	}
	return err
}
