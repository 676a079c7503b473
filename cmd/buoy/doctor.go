package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func newDoctorCommand(g *globals) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check this node for problems, and say how to fix them",
		Long: `Check this node, whether or not its daemon runs: files, the permissions of the token or role, the network,
HAProxy, ports, hooks, the clock, the other members, and settings that differ between them.

Run it as root, so that it can test haproxy.cfg and then check as the daemon's user. It changes
nothing; "sudo buoy setup" offers to repair what it can.

Exit status 0: no problems, but perhaps warnings. 1: a problem. 2: a wrong command line or configuration.`,
		Example: `  sudo buoy doctor
  sudo buoy doctor --json | jq '.[] | select(.state == "problem") | .remedy'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := g.loadDaemonConfig()
			if errors.Is(err, fs.ErrNotExist) && g.needsSetup() && g.doesDaemonRun(cmd.Context()) {
				return remedy.Add(fmt.Errorf("the daemon runs, but would not start again: %w", err), "%s says how to restore the file", remedy.Setup)
			}
			if err != nil && g.needsSetup() {
				return fmt.Errorf("%w%.0w", errNotSetUp, err) // %.0w hides the text of err, which still decides the exit code.
			}
			if err != nil {
				return err
			}
			doctor.UseDaemonProxy(cmd.Context(), g.config)
			n := doctor.Node{Path: g.config, Config: cfg, Version: version, AsRoot: doctor.ExamineAsRoot(cmd.Context(), cfg)}
			n.User, err = doctor.BecomeDaemonUser(g.config, cfg.Node.DataDir)
			if err != nil {
				return &usageError{cmd.CommandPath(), err}
			}
			return printFindings(cmd, n, asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// doesDaemonRun reports whether this machine's daemon answers.
func (g *globals) doesDaemonRun(ctx context.Context) bool {
	_, err := g.newClient().History(ctx)
	return err == nil
}

// printFindings runs the doctor, and prints what the clients get and the findings, the worst first. It fails if a finding is a
// problem.
func printFindings(cmd *cobra.Command, n doctor.Node, asJSON bool) error {
	out := cmd.OutOrStdout()
	all := []doctor.Finding{} // not nil, so that the JSON is always a list
	slow := time.AfterFunc(time.Second, func() { output.Progress(cmd.ErrOrStderr(), "waiting for the last examinations") })
	if asJSON {
		slow.Stop()
	}
	status, err := doctor.Examine(cmd.Context(), n, func(f doctor.Finding) { all = append(all, f) })
	slow.Stop()
	if err != nil {
		return err
	}
	doctor.SortByHarm(all)
	if asJSON {
		err = output.JSON(out, all)
	} else {
		printForPeople(out, status, doctor.ListForPeople(all, n.Config.FloatingIPs, status))
	}
	if err == nil && slices.ContainsFunc(all, func(f doctor.Finding) bool { return f.State == doctor.Problem }) {
		err = errSilentFailure
	}
	return err
}

// printForPeople prints the findings, and counts them. status is that of the daemon, if it answers.
func printForPeople(out io.Writer, status view.Status, shown []doctor.Finding) {
	if len(status.Members) > 0 {
		output.Entry(out, "", status.Verdict()+"\n")
	}
	count := map[string]int{}
	for _, f := range shown {
		count[string(f.State)]++
		output.Finding(out, string(f.State), f.Check, f.Fact(), view.AbbreviateCommand(f.Remedy))
		output.Details(out, f.Details)
	}
	output.FindingCount(out, count)
	if advice := hostcheck.AdviseOnAlerts(status); advice != "" {
		output.Entry(out, "", "\n"+advice)
	}
}
