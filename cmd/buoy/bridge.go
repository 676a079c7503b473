package main

import (
	"errors"
	"fmt"
	"os"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
)

func newBridgeCommand(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "bridge",
		Short: "Relay clients to another balancer while HAProxy here is down",
		Long: `Relay new connections to a healthy balancer while HAProxy on this machine is down, until HAProxy
is back or the cloud has moved the address. Existing connections are not affected.

systemd runs the bridge next to the daemon; "buoy setup --bridge" prepares haproxy.cfg and enables it.
It needs CAP_BPF and CAP_NET_ADMIN only to start. See /usr/share/doc/buoy/docs/bridge.md.

Exit status 2: the configuration is wrong, or this machine cannot run the bridge.`,
		Example: `  sudo buoy setup --bridge
  journalctl -u buoy-bridge`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := g.loadDaemonConfig()
			if err != nil {
				return err
			}
			daemon.ReduceWakeups()
			lines := daemon.NewLogQueue(cmd.ErrOrStderr())
			cmd.Root().SetErr(lines) // The error that ends the command goes through the queue too.
			out := daemon.ForJournal(lines)
			log := hclog.New(&hclog.LoggerOptions{
				Name: "buoy-bridge", Level: hclog.LevelFromString(cfg.Log.Level), Output: out,
				DisableTime: out != any(lines), JSONFormat: cfg.Log.Format == "json",
			})
			b, err := bridge.New(cfg, g.loadDaemonConfig, log)
			// Report readiness even if the bridge cannot work here, or systemd would mark the unit as failed. HAProxy's unit waits
			// for this message, so that at shutdown the bridge stops after HAProxy.
			if _, failed := sd.SdNotify(false, sd.SdNotifyReady); failed != nil {
				return errors.Join(err, fmt.Errorf("notify the service manager at %s: %w", os.Getenv("NOTIFY_SOCKET"), failed))
			}
			if err != nil {
				return err
			}
			return b.Run(cmd.Context())
		},
	}
}
