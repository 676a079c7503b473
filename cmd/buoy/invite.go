package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/setup"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/remedy"
)

func newInviteCommand(g *globals) *cobra.Command {
	var (
		noToken  bool
		codeFile string
	)
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print a code that lets a new machine join the cluster",
		Long: `Print a join code for one new or replacement machine, where "buoy setup" asks for it. With the code, the
machine gets the cluster's secret, the shared part of buoy.yaml, the files with alert URLs, and the API
token. A witness gets no token, and on AWS each balancer needs an instance role instead.

The code is valid for an hour, or until this daemon restarts. Without a terminal, use --code-file.

If the standby of a pair is down, the command asks whether it is gone for good. If so, it first runs
"buoy recover", because the standby has the pair's only vote.`,
		Example: `  sudo buoy invite
  sudo buoy invite --no-token --code-file /root/code`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			invitation, err := requestInvitation(cmd, codeFile, func() (api.Invitation, error) {
				if err := g.newSetup(cmd, setup.Options{}).GiveUpLostStandby(cmd.Context()); err != nil {
					return api.Invitation{}, err
				}
				return g.newClient().Invite(cmd.Context(), !noToken)
			})
			if err == nil {
				output.Invitation(cmd.OutOrStdout(), invitation, noToken, codeFile)
				printLimitOfCode(cmd, g.newClient())
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&noToken, "no-token", false, "do not pass the API token on to the new machine")
	cmd.Flags().StringVar(&codeFile, "code-file", "", "write the code to this new `file` and do not print it")
	return cmd
}

// printLimitOfCode says why a machine may be unable to join with a code from this node, if the status shows a reason.
func printLimitOfCode(cmd *cobra.Command, client *api.Local) {
	status, err := client.Status(cmd.Context())
	if own, _ := status.Own(); own.Role == fsm.RoleWitness {
		output.Progress(cmd.ErrOrStderr(), `a code from a witness works only for another witness; to add a balancer, run "sudo buoy invite" on a balancer`)
	}
	if err == nil && status.Raft.Leader == "" {
		output.Progress(cmd.ErrOrStderr(), `no machine can join until the cluster has a leader; "buoy status" says what to do`)
	}
}

// requestInvitation calls request, which gets an invitation from the daemon. It refuses unless the code goes to a
// terminal or to codeFile, so that the code does not end up in a log.
func requestInvitation(cmd *cobra.Command, codeFile string, request func() (api.Invitation, error)) (api.Invitation, error) {
	switch {
	case codeFile != "":
		return writeCode(codeFile, request)
	case output.IsTerminal(cmd.OutOrStdout()):
		return request()
	}
	return api.Invitation{}, &usageError{cmd.CommandPath(), errors.New("a code is printed only on a terminal; write it to a file with --code-file FILE")}
}

// writeCode writes the code that request returns to a new file of mode 0600. It calls request only after the file has
// been created.
func writeCode(path string, request func() (api.Invitation, error)) (api.Invitation, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		err = remedy.Add(err, "remove it, or name another file")
	}
	if err != nil {
		return api.Invitation{}, fmt.Errorf("write the code: %w", err)
	}
	invitation, err := request()
	if err == nil {
		_, err = fmt.Fprintln(file, invitation.Code)
	}
	err = errors.Join(err, file.Close())
	if err != nil {
		_ = os.Remove(path)
	}
	return invitation, err
}
