package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

func newKeygenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen",
		Short: "Print a new cluster secret",
		Long: `Print a new cluster secret: 32 random bytes in base64. All members need the same secret, in a file that
only the daemon's user can read. Anyone who has the secret can act as a member.`,
		Example: `  (umask 077 && buoy keygen > /etc/buoy/secret)
  chown buoy /etc/buoy/secret
  scp -p /etc/buoy/secret lb2:/etc/buoy/ && ssh lb2 chown buoy /etc/buoy/secret`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			secret, err := peernet.GenerateSecret()
			if err != nil {
				return err
			}
			if output.IsTerminal(cmd.OutOrStdout()) {
				output.Progress(cmd.ErrOrStderr(), "this secret is now on your screen; better: (umask 077 && buoy keygen > /etc/buoy/secret)")
			}
			fmt.Fprintln(cmd.OutOrStdout(), secret)
			return nil
		},
	}
}
