//go:build manual

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

// main writes the man pages and shell completions for the packages into a folder: `go run -tags manual ./cmd/buoy
// FOLDER`. The environment variables VERSION and SOURCE_DATE_EPOCH give the release and the date of the pages.
func main() {
	if err := writeManual(newRootCommand(), os.Getenv("VERSION"), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "buoy: manual:", err)
		os.Exit(1)
	}
}

func writeManual(root *cobra.Command, version, folder string) error {
	completions := errors.Join( // The completions come first, because they depend on Use, which is changed below.
		root.GenBashCompletionFileV2(filepath.Join(folder, "buoy.bash"), true),
		root.GenZshCompletionFile(filepath.Join(folder, "_buoy")),
		root.GenFishCompletionFile(filepath.Join(folder, "buoy.fish"), true),
	)
	root.Use = "buoy COMMAND"
	root.Long += "\n\n" + formatCommandList(root)
	moveFlagsToDescription(root)
	root.DisableAutoGenTag = true
	header := &doc.GenManHeader{Section: "1", Source: "buoy " + version, Manual: "buoy"}
	return errors.Join(completions, doc.GenManTree(root, header, folder))
}

// formatCommandList returns the list of commands in Markdown, from which cobra makes man pages.
func formatCommandList(root *cobra.Command) string {
	var list strings.Builder
	list.WriteString("# COMMANDS\n")
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			fmt.Fprintf(&list, "\n**%s**\n: %s\n", c.Name(), c.Short)
		}
	}
	return list.String()
}

// moveFlagsToDescription moves the flags of c and of its subcommands into their descriptions. In its own list, cobra
// would run each flag and its text together.
func moveFlagsToDescription(c *cobra.Command) {
	for _, child := range c.Commands() { // Subcommands come first, because they inherit flags of c.
		moveFlagsToDescription(child)
	}
	c.InitDefaultHelpFlag()
	c.Long = cmp.Or(c.Long, c.Short) + output.FormatManOptions("OPTIONS", output.FormatFlags(c.LocalFlags())) +
		output.FormatManOptions("GLOBAL OPTIONS", output.FormatFlags(c.InheritedFlags()))
	c.Use += " [flags]"
	c.ResetFlags()
	c.Flags().Bool("help", false, "") // Otherwise cobra adds it again.
	c.Flags().Lookup("help").Hidden = true
}
