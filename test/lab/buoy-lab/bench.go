package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/test/lab"
	"github.com/buoy-lb/buoy/test/lab/report"
)

func benchCommand(f *flags) *cobra.Command {
	b := lab.Bench{}
	c := &cobra.Command{
		Use: "bench", Short: "Measure buoy and keepalived side by side, and write the report", Args: cobra.NoArgs,
		Example: "  buoy-lab bench --trials 3 --faults haproxy-killed --docs /tmp",
		RunE: func(cmd *cobra.Command, _ []string) error {
			b.Results = cmp.Or(b.Results, filepath.Join(b.Docs, "results.json"))
			b.Command = formatBenchCommand(cmd)
			return inside(cmd, f, func(ctx context.Context, l *lab.Lab) error { return l.Bench(ctx, b) })
		},
	}
	c.Flags().IntVar(&b.Trials, "trials", 30, "samples of each system for the three main faults; other faults get a sixth")
	c.Flags().StringVar(&b.Docs, "docs", "docs", "folder of benchmarks.md and benchmarks.svg")
	c.Flags().StringVar(&b.Results, "results", "", "file for all figures (default: results.json in --docs)")
	c.Flags().StringVar(&b.Version, "buoy-version", "", "what to call the daemon under test")
	c.Flags().StringSliceVar(&b.Faults, "faults", nil, "only these faults")
	c.Flags().StringSliceVar(&b.Systems, "systems", nil, "these of buoy, tuned and released (default: the first two)")
	c.Flags().DurationVar(&b.Quiet, "quiet", 20*time.Second, "how long to watch a cluster at rest; 0 skips all that has no fault")
	c.Flags().DurationVar(&b.Load, "load", 30*time.Second, "how long to keep all cores busy")
	return c
}

// formatBenchCommand returns the call of make that has the same flags as cmd.
func formatBenchCommand(cmd *cobra.Command) string {
	var args []string
	for _, name := range []string{"trials", "faults", "systems", "quiet", "load"} {
		if flag := cmd.Flags().Lookup(name); flag.Changed {
			args = append(args, "--"+name, strings.Trim(flag.Value.String(), "[]"))
		}
	}
	if args == nil {
		return "make -C test measure TABLE=bench"
	}
	return fmt.Sprintf("make -C test measure TABLE=bench ARGS='%s'", strings.Join(args, " "))
}

func reportCommand() *cobra.Command {
	var docs string
	c := &cobra.Command{
		Use: "report RESULTS", Short: "Write a benchmark's report again from its figures", Args: cobra.ExactArgs(1),
		Example: "  buoy-lab report docs/results.json --docs docs",
		RunE: func(_ *cobra.Command, args []string) error {
			r, err := report.Load(args[0])
			if err != nil {
				return err
			}
			return lab.Publish(r, docs)
		},
	}
	c.Flags().StringVar(&docs, "docs", "docs", "folder of benchmarks.md and benchmarks.svg")
	return c
}
