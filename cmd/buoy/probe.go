package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/probe"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	maxProbeRounds   = 100
	probeMoveTimeout = 30 * time.Second // the longest wait for the effects of a move
	locateTimeout    = 3 * time.Second  // the longest wait for the metadata service
	daemonTimeout    = 2 * time.Second  // the longest wait for the status of the local daemon
)

func newProbeCommand(g *globals) *cobra.Command {
	o := probeCommand{globals: g}
	cmd := &cobra.Command{
		Use:   "probe IP --between ID1,ID2",
		Short: "Measure how long the cloud takes to move a floating IP",
		Long: `Measure how long the cloud takes to move a floating IP: until the API accepts and completes the move,
the metadata service shows it, and the new holder answers. On a third machine, it also shows what happens
to open connections. On one of the two machines, it also tests the daemon's reachability checks.

IT MOVES A LIVE ADDRESS back and forth between two machines, which can interrupt the service. One of
them must have the address, and buoy must be paused or not manage it. Both should serve --url, with
different responses. At the end, even after Ctrl-C, the address returns to where it was.

` + tokenHelp + `

With --provider hetzner, put a read & write token into HCLOUD_TOKEN; HCLOUD_ENDPOINT overrides the
API's URL. AWS is not supported.

Exit status 0: measured, and the address is back. 1: a failure. 2: a wrong argument, or no token.`,
		Example: `  buoy probe 203.0.113.10 --between 123456789,123456790 --rounds 5
  buoy probe 203.0.113.10 --between 123456789,123456790 --yes --json > out.json
  buoy probe 203.0.113.10 --between 1234567,1234568 --provider hetzner`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := exactArgs(1)(cmd, args); err != nil {
				return err
			}
			if err := o.refuseRoleCloud(cmd, append([]string{o.Cloud}, o.between...)...); err != nil {
				return err
			}
			return o.parseArgs(args[0])
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd, g.newClient()) },
	}
	o.addFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.Cloud, "provider", probe.DigitalOcean, "the `cloud`: digitalocean or hetzner")
	f.StringSliceVar(&o.between, "between", nil, "the `IDs` of the two droplets or servers (required)")
	f.IntVar(&o.Rounds, "rounds", 5, "`number` of moves there and back, 1 to 100")
	f.StringVar(&o.URL, "url", "", "the `URL` of the service behind the address (default http://IP/)")
	f.DurationVar(&o.Poll, "poll", 300*time.Millisecond, "`interval` between two reads of the API, 20ms to 5s; the API allows 250 requests a minute")
	f.StringVar(&o.MetadataURL, "metadata-url", clouds.Of(probe.DigitalOcean).MetadataURL, "the metadata service's `URL`")
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&o.json, "json", false, "print the report as JSON")
	return cmd
}

// probeCommand holds the arguments and flags of `buoy probe`.
type probeCommand struct {
	account
	probe.Options
	between   []string
	yes, json bool
}

// parseArgs stores the address ip, fills in the default URL, and validates the flags.
func (c *probeCommand) parseArgs(ip string) (err error) {
	c.IP, err = parseReservedIP(ip)
	if err != nil {
		return err
	}
	if c.URL == "" {
		c.URL = "http://" + c.IP.String() + "/"
		if c.IP.Is6() {
			c.URL = "http://[" + c.IP.String() + "]/"
		}
	}
	for i, id := range c.between[:min(len(c.between), 2)] {
		c.Between[i], _ = parseDroplet(id) // An invalid ID becomes 0, which is refused below.
	}
	switch {
	case c.Cloud != probe.DigitalOcean && c.Cloud != probe.Hetzner:
		return fmt.Errorf("--provider %q: want %s or %s", c.Cloud, probe.DigitalOcean, probe.Hetzner)
	case c.Cloud == probe.Hetzner && c.tokenConfig != "":
		return errors.New("--token-config is for DigitalOcean: put Hetzner's token into HCLOUD_TOKEN")
	case len(c.between) != 2 || slices.Min(c.Between[:]) < 1 || c.Between[0] == c.Between[1]:
		return errors.New("--between: want the IDs of two droplets or servers, such as 123456789,123456790")
	case c.Rounds < 1 || c.Rounds > maxProbeRounds:
		return fmt.Errorf("--rounds %d: want 1 to %d", c.Rounds, maxProbeRounds)
	case c.Poll < 20*time.Millisecond || c.Poll > 5*time.Second:
		return fmt.Errorf("--poll %v: want 20ms to 5s", c.Poll)
	case !strings.HasPrefix(c.URL, "http://") && !strings.HasPrefix(c.URL, "https://"):
		return fmt.Errorf("--url %q: want http://… or https://…", c.URL)
	}
	return nil
}

func (c *probeCommand) run(cmd *cobra.Command, daemon *api.Local) (err error) {
	c.Token, c.APIURL, err = c.findCredentials(cmd)
	if err != nil {
		return err
	}
	c.EffectTimeout = probeMoveTimeout
	c.UserAgent = "buoy/" + version + " (probe)"
	c.Version = version
	c.Progress = func(format string, args ...any) { output.Progress(cmd.ErrOrStderr(), format, args...) }
	c.Locate = c.locateMachine
	p, err := probe.New(c.Options)
	if err != nil {
		return &usageError{cmd.CommandPath(), err}
	}
	defer p.Close()
	if err := checkUnmanaged(cmd.Context(), daemon, c.IP); err != nil {
		return err
	}
	holder, err := p.Check(cmd.Context())
	if err != nil {
		return fmt.Errorf("nothing was moved: %w", err)
	}
	if err := c.promptToBegin(cmd, holder); err != nil {
		return err
	}
	report, err := p.Run(cmd.Context())
	if len(report.Moves) == 0 {
		return err
	}
	if c.json {
		return cmp.Or(err, output.JSON(cmd.OutOrStdout(), report))
	}
	return cmp.Or(err, report.Print(cmd.OutOrStdout(), output.Entry))
}

// locateMachine queries the metadata service for the machine on which the probe runs.
func (c *probeCommand) locateMachine(ctx context.Context) (here probe.Machine, err error) {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	cfg := &config.Config{FloatingIPs: []netip.Addr{c.IP}, Provider: config.Provider{Kind: c.Cloud, Cloud: &config.Cloud{MetadataURL: c.MetadataURL}}}
	provider, err := wiring.NewMetadataProvider(cfg.Provider)
	if err != nil {
		return here, err
	}
	id, err := provider.Self(ctx)
	if err != nil {
		return here, err
	}
	localAddrs, err := wiring.LocalAddrs(ctx, cfg)
	if err != nil {
		return here, err
	}
	for _, at := range wiring.ResolveAPI(ctx, c.APIURL) {
		if at.Addr().Is4() == c.IP.Is4() {
			here.API = at
		}
	}
	here.LocalAddr = localAddrs[0]
	here.ID, err = strconv.Atoi(id)
	return here, err
}

// findCredentials returns the token and the API's URL for the cloud that --provider names.
func (c *probeCommand) findCredentials(cmd *cobra.Command) (token, apiURL string, err error) {
	if c.Cloud == probe.DigitalOcean {
		token, apiURL, err = c.account.findCredentials(cmd)
		return token, cmp.Or(apiURL, clouds.Of(c.Cloud).APIURL), err
	}
	printNotApplied(cmd, "config", "with --provider hetzner, set HCLOUD_TOKEN and HCLOUD_ENDPOINT instead")
	token = strings.TrimSpace(os.Getenv("HCLOUD_TOKEN"))
	if err = textfile.CheckToken(token); err != nil {
		err = &usageError{cmd.CommandPath(), fmt.Errorf("HCLOUD_TOKEN, a token with read & write access, %w", err)}
	}
	return token, cmp.Or(os.Getenv("HCLOUD_ENDPOINT"), clouds.Of(c.Cloud).APIURL), err
}

// checkUnmanaged returns an error if this machine's daemon manages the address and is not paused. It cannot query the
// daemons of other machines.
func checkUnmanaged(ctx context.Context, daemon *api.Local, ip netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, daemonTimeout)
	defer cancel()
	status, err := daemon.Status(ctx)
	if err != nil {
		return nil // The daemon does not run, or this user cannot reach it.
	}
	for _, held := range status.Addresses {
		if held.IP == ip && held.State != view.AddressPaused {
			return fmt.Errorf("nothing was moved: the buoy daemon of this machine manages %s (it is %s) and would move it back",
				ip, held.State)
		}
	}
	return nil
}

// promptToBegin prints what the probe is about to do, and prompts the operator for confirmation.
func (c *probeCommand) promptToBegin(cmd *cobra.Command, holder int) error {
	out, machine := cmd.ErrOrStderr(), clouds.Of(c.Cloud).Noun
	output.Progress(out, "this moves the live address %s %d times between the %ss %d and %d; each move takes about 10 s, and may interrupt the service",
		c.IP, 2*c.Rounds, machine, c.Between[0], c.Between[1])
	output.Progress(out, "it is at %s %d now, and returns there at the end, also after Ctrl-C", machine, holder)
	return promptToContinue(cmd, c.yes, "nothing was moved")
}
