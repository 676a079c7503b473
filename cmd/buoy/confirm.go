package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
)

// promptToContinue prompts the operator for confirmation, unless yes is set. If the operator declines, it returns an
// error with the text explainRefusal, such as "nothing was moved".
func promptToContinue(cmd *cobra.Command, yes bool, notDone string) error {
	if yes {
		return nil
	}
	goOn, err := prompt.Terminal{In: cmd.InOrStdin(), Out: cmd.ErrOrStderr()}.Confirm(cmd.Context(), "buoy: continue?", false, "--yes")
	if isError[*prompt.UnansweredError](err) {
		return &usageError{cmd.CommandPath(), fmt.Errorf("%s: %w", notDone, err)}
	}
	if err == nil && !goOn {
		err = errors.New(notDone)
	}
	return err
}
