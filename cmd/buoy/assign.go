package main

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/digitalocean"
	"github.com/buoy-lb/buoy/cmd/buoy/assign"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

const maxAssignTimeout = time.Hour

func newAssignCommand(g *globals) *cobra.Command {
	o := assignCommand{globals: g}
	cmd := &cobra.Command{
		Use:   "assign IP DROPLET_ID",
		Short: "Move a DigitalOcean reserved IP to a droplet, once",
		Long: `Move a DigitalOcean reserved IP to a droplet, and wait until the API shows it there. This replaces
the assign-ip script in keepalived's notify_master, and needs no daemon. If the API is busy or fails,
it retries until --timeout. A buoy cluster that manages the address moves it back, unless it is paused.

` + tokenHelp + `

Exit status 0: the address is on the droplet. 1: it is not, or that is unknown. 2: a wrong argument, or no token.`,
		Example: `  buoy assign 203.0.113.10 123456789
  notify_master "/usr/bin/buoy assign 203.0.113.10 123456789"  # keepalived`,
		Args: func(cmd *cobra.Command, args []string) error {
			err := exactArgs(2)(cmd, args)
			if err == nil {
				err = o.refuseRoleCloud(cmd, args[1])
			}
			if err == nil {
				o.ip, err = parseReservedIP(args[0])
			}
			if err == nil {
				o.droplet, err = parseDroplet(args[1])
			}
			if err == nil && (o.timeout < time.Second || o.timeout > maxAssignTimeout) {
				err = fmt.Errorf("--timeout %v: want 1s to %v", o.timeout, maxAssignTimeout)
			}
			return err
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	o.addFlags(cmd)
	cmd.Flags().DurationVar(&o.timeout, "timeout", time.Minute, "give up after this `duration`, 1s to 1h")
	return cmd
}

// assignCommand holds the arguments and flags of `buoy assign`.
type assignCommand struct {
	account
	ip      netip.Addr
	droplet int
	timeout time.Duration
}

func (c *assignCommand) run(cmd *cobra.Command) error {
	token, apiURL, err := c.findCredentials(cmd)
	if err != nil {
		return err
	}
	cloud, err := digitalocean.New(cloudhttp.Options{
		Token: token, Instance: fmt.Sprint(c.droplet), APIURL: apiURL, Node: "assign", Version: version,
	})
	if err != nil {
		return &usageError{cmd.CommandPath(), fmt.Errorf("%s: %w", apiURLVariable, err)}
	}
	defer cloud.Close()
	begun := time.Now()
	progress := func(err error, wait time.Duration) {
		output.Progress(cmd.ErrOrStderr(), "%v; again in %v", err, wait.Round(10*time.Millisecond))
	}
	moved, err := assign.Move(cmd.Context(), announcingProvider{cloud, cmd.OutOrStdout()}, c.ip, c.timeout, progress)
	if err != nil {
		if status, id, message := digitalocean.Refusal(err); status != 0 { // The old assign-ip programs print this format.
			fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", id, message)
		}
		return err
	}
	if !moved {
		fmt.Fprintf(cmd.OutOrStdout(), "%s is at droplet %d already\n", c.ip, c.droplet)
		return nil
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s is at droplet %d, as the API confirms after %v\n",
		c.ip, c.droplet, time.Since(begun).Round(time.Millisecond))
	return nil
}

// announcingProvider is a provider that prints a line when the cloud has accepted a move, in the words of the old
// assign-ip programs.
type announcingProvider struct {
	assigner.Provider
	out io.Writer
}

// Claim calls the provider's Claim, and prints the line if the call succeeds.
func (a announcingProvider) Claim(ctx context.Context, ip netip.Addr, instance string, check func() error) (string, error) {
	action, err := a.Provider.Claim(ctx, ip, instance, check)
	if err == nil {
		fmt.Fprintln(a.out, "Moving IP address: in-progress")
	}
	return action, err
}
