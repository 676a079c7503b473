package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

func newDoctorCommand(g *globals) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find problems with this node before they matter",
		Long: `Look for problems with this node, before its daemon starts or while it runs: the files that the
configuration names, the rights of the token or the role, how the address arrives, HAProxy, ports,
hooks, the clock, the other members, and settings that differ between them. It changes nothing.

Run it as root: it lets HAProxy test its files, and then checks as the user that the daemon
runs as. "sudo buoy setup" offers to repair what it can.

Exit status 0: no problem, but maybe warnings. 1: a problem. 2: the command line or the
configuration is wrong.`,
		Example: `  sudo buoy doctor
  sudo buoy doctor --json | jq -r '.[] | select(.state == "problem") | .remedy'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := g.loadDaemonConfig()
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

// printFindings runs the doctor and prints its findings as soon as they are known. It fails if a finding is a problem.
func printFindings(cmd *cobra.Command, n doctor.Node, asJSON bool) error {
	out := cmd.OutOrStdout()
	all := []doctor.Finding{} // not nil, so that the JSON is always a list
	count := map[string]int{}
	err := doctor.Examine(cmd.Context(), n, func(f doctor.Finding) {
		all = append(all, f)
		count[string(f.State)]++
		if !asJSON {
			output.Finding(out, string(f.State), f.Check, f.Found, f.Remedy)
		}
	})
	switch {
	case err != nil:
		return err
	case asJSON:
		err = output.JSON(out, all)
	default:
		output.FindingCount(out, count)
	}
	if err == nil && count[string(doctor.Problem)] > 0 {
		err = errSilentFailure
	}
	return err
}
