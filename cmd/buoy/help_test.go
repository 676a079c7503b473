package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// listCommands returns cmd and all commands below it, with `buoy help`.
func listCommands(cmd *cobra.Command) []*cobra.Command {
	if !cmd.HasParent() {
		cmd.InitDefaultHelpCmd()
	}
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		all = append(all, listCommands(child)...)
	}
	return all
}

func TestHelpFits80Columns(t *testing.T) {
	for _, cmd := range listCommands(newRootCommand()) {
		var out strings.Builder
		cmd.SetOut(&out)
		cmd.InitDefaultHelpFlag()
		if err := cmd.Help(); err != nil || !strings.Contains(out.String(), cmd.Example+"\n") {
			t.Errorf("%s: %v, or the example is not printed as it is:\n%s", cmd.CommandPath(), err, &out)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if n := utf8.RuneCountInString(line); n > 80 {
				t.Errorf("%s: %d columns: %s", cmd.CommandPath(), n, line)
			}
		}
	}
}
