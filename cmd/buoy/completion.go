package main

import (
	"strings"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/spf13/cobra"
)

func newCompletionCommand() *cobra.Command {
	return &cobra.Command{
		Use:       "completion SHELL",
		Short:     "Print a completion script for bash, zsh or fish",
		Example:   "  buoy completion bash > /etc/bash_completion.d/buoy",
		ValidArgs: []string{"bash", "zsh", "fish"},
		Args:      cobra.MatchAll(exactArgs(1), requireValidArg),
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch strings.ToLower(args[0]) {
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			default:
				return root.GenBashCompletionV2(out, true)
			}
		},
	}
}

// completeMembers completes the first argument with the IDs of the members for which matches returns true.
func completeMembers(g *globals, matches func(view.Member) bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		status, _ := g.newClient().Status(cmd.Context()) // Without a daemon there is nothing to propose.
		var ids []string
		for _, m := range status.Members {
			if matches(m) {
				ids = append(ids, cobra.CompletionWithDesc(m.ID, string(m.State)))
			}
		}
		return ids, cobra.ShellCompDirectiveNoFileComp
	}
}
