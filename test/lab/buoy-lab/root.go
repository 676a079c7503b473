package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/test/lab"
	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/public"
)

// flags are those that several commands share.
type flags struct {
	buoy string
	root string
	seed uint64
	keep string
}

func root() *cobra.Command {
	c := &cobra.Command{
		Use:           "buoy-lab",
		Short:         "Hosts made of network namespaces, real faults, and a judge",
		SilenceErrors: true, SilenceUsage: true,
	}
	f := &flags{}
	c.PersistentFlags().StringVar(&f.buoy, "buoy", beside("buoy"), "the daemon under test")
	c.PersistentFlags().StringVar(&f.root, "root", ".", "folder of buoy's source, to build variants from")
	c.PersistentFlags().Uint64Var(&f.seed, "seed", 0, "random seed (0: from the clock)")
	c.PersistentFlags().StringVar(&f.keep, "keep", "lab-failures", "folder for the record of a run that fails")
	c.AddCommand(runCommand(f), mutantsCommand(f), outsideCommand(f), listCommand(), checkCommand())
	c.AddCommand(benchCommand(f), reportCommand())
	c.AddCommand(clientCommand(), spinCommand(), holdCommand())
	return c
}

// beside is a program in the same folder as this one.
func beside(name string) string {
	self, err := os.Executable()
	if err != nil {
		return name
	}
	return filepath.Join(filepath.Dir(self), name)
}

// inside runs f in the lab's own mount namespace.
func inside(cmd *cobra.Command, f *flags, run func(context.Context, *lab.Lab) error) error {
	if !lab.Inside() {
		code, err := lab.Enter(cmd.Context())
		if err == nil && code != 0 {
			err = status(code)
		}
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if f.seed == 0 {
		f.seed = uint64(time.Now().UnixNano())
	}
	keep, err := filepath.Abs(f.keep)
	if err != nil {
		return err
	}
	l := &lab.Lab{Binary: f.buoy, Self: self, AssignIP: beside("assign-ip"), Root: f.root, Seed: f.seed, Out: cmd.OutOrStdout(), Keep: keep}
	fmt.Fprintf(l.Out, "buoy-lab %s, seed %d\n", cmd.Name(), f.seed)
	return run(cmd.Context(), l)
}

func runCommand(f *flags) *cobra.Command {
	var short, upgrade, hasPublicSide bool
	c := &cobra.Command{
		Use:     "run [FAULT...]",
		Short:   "Cause every fault once, or only the named ones, and judge the result",
		Example: "  buoy-lab run haproxy-killed drift",
	}
	c.Flags().BoolVar(&short, "short", false, "one fault of each kind")
	c.Flags().BoolVar(&upgrade, "upgrade", false, `with named faults: start with the previous release, which "rolling-upgrade" replaces`)
	o := lab.Options{}
	c.Flags().IntVar(&o.Balancers, "balancers", 3, "with named faults: how many balancers")
	c.Flags().BoolVar(&o.Witness, "witness", false, "with named faults: add a witness")
	c.Flags().BoolVar(&o.Pair, "pair", false, "with named faults and --balancers 2: the balancers are a pair")
	c.Flags().BoolVar(&hasPublicSide, "public", false, "with named faults: the balancers have a public side, as at DigitalOcean")
	c.Flags().BoolVar(&o.Equal, "equal", false, "with named faults: the same priority for all")
	c.Flags().DurationSliceVar(&o.Pauses, "pauses", nil, `with named faults: how long "paused" freezes daemons, such as 0.1s,60s`)
	c.Flags().StringVar(&o.Timing, "timing", "lan", "with named faults: buoy's timing")
	c.Flags().DurationVar(&o.Verify, "verify", 0, "with named faults: buoy's verify_interval (0: 5s)")
	c.Flags().BoolVar(&o.NoHints, "no-hints", false, "with named faults: the metadata service does not say who holds the address")
	c.Flags().DurationVar(&o.Assign, "assign", 200*time.Millisecond, "with named faults: how long the cloud takes")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		for _, key := range args {
			if _, err := lab.FindFault(key); err != nil {
				return err
			}
		}
		if hasPublicSide {
			o.Public = lab.DigitalOcean
		}
		return inside(cmd, f, func(ctx context.Context, l *lab.Lab) error {
			switch {
			case len(args) > 0:
				return l.Run(ctx, []lab.Part{{Name: strings.Join(args, ", "), Options: o, Faults: args, Upgrade: upgrade}})
			case short:
				return l.Run(ctx, lab.ShortParts())
			}
			return l.Run(ctx, lab.Parts())
		})
	}
	return c
}

func listCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the faults", Args: cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			for _, f := range lab.Faults() {
				fmt.Fprintf(cmd.OutOrStdout(), "%-20s %s\n", f.Key, f.Title)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "\nOn the public side, for the command outside:")
			for _, p := range public.Plays() {
				fmt.Fprintf(cmd.OutOrStdout(), "%-32s %s\n", p.Key, p.Title)
			}
		},
	}
}

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use: "check DIR", Short: "Judge a saved record again", Args: cobra.ExactArgs(1),
		Example: "  buoy-lab check lab-failures/failed-1795693815",
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := checker.Load(args[0])
			if err != nil {
				return err
			}
			violations := checker.Judge(h)
			for _, v := range violations {
				fmt.Fprintln(cmd.OutOrStdout(), v)
			}
			if len(violations) > 0 {
				return fmt.Errorf("%d violations", len(violations))
			}
			fmt.Fprintln(cmd.OutOrStdout(), "no rule broken")
			return nil
		},
	}
}

// The hidden commands are run by the lab itself on its hosts.

func clientCommand() *cobra.Command {
	return &cobra.Command{
		Use: "client ADDRESS INTERVAL TIMEOUT", Hidden: true, Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return lab.RunClient(cmd.Context(), cmd.OutOrStdout(), args[0], args[1], args[2])
		},
	}
}

func holdCommand() *cobra.Command {
	return &cobra.Command{
		Use: "hold NETWORK ADDRESS CONNECTIONS", Hidden: true, Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return lab.Hold(cmd.Context(), args[0], args[1], args[2])
		},
	}
}

func spinCommand() *cobra.Command {
	return &cobra.Command{
		Use: "spin LOOPS", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return lab.Spin(args[0]) },
	}
}

func outsideCommand(f *flags) *cobra.Command {
	o := public.Outside{}
	c := &cobra.Command{
		Use: "outside [PLAY...]", Short: "Break the client path, beside keepalived, and judge the result",
		Example: "  buoy-lab outside cable ban",
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Plays = args
			return inside(cmd, f, func(ctx context.Context, l *lab.Lab) error { return o.Run(ctx, l) })
		},
	}
	c.Flags().BoolVar(&o.Short, "short", false, "only a few plays")
	c.Flags().BoolVar(&o.Slow, "slow", false, "also the plays that take minutes")
	c.Flags().BoolVar(&o.Pair, "pair", false, "play the table for two machines, or its named rows")
	c.Flags().IntVar(&o.Trials, "trials", 3, "with --pair: samples of each row and system")
	c.Flags().BoolVar(&o.Scale, "scale", false, "play nothing, and measure all or the named figures: "+strings.Join(public.ScaleFigures, ", "))
	c.Flags().DurationVar(&o.Calm, "calm", 9*time.Minute, "with --scale: how long the cost of the largest site is measured")
	c.MarkFlagsMutuallyExclusive("pair", "short", "scale")
	c.Flags().IntVar(&o.AtOnce, "at-once", 6*runtime.NumCPU(), "how many sites run at a time")
	c.Flags().StringVar(&o.Docs, "docs", "docs", "folder of benchmarks.md")
	return c
}

func mutantsCommand(f *flags) *cobra.Command {
	return &cobra.Command{
		Use: "mutants [NAME...]", Short: "Build broken daemons, each of which the judge must catch",
		Example: "  buoy-lab mutants no-wait no-stepdown",
		RunE: func(cmd *cobra.Command, args []string) error {
			return inside(cmd, f, func(ctx context.Context, l *lab.Lab) error { return l.Mutants(ctx, args) })
		},
	}
}
