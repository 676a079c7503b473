package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/view"
)

func newCheckCommand(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "check [FILE]",
		Short: "Validate a configuration file",
		Long: `Validate a configuration file, like "haproxy -c". It needs no daemon and runs no scripts, and the files
that the configuration names need not exist yet. Exit status 2: the configuration is not valid.`,
		Example: `  buoy check /etc/buoy/buoy.yaml`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := g.config
			if len(args) == 1 {
				path = args[0]
			}
			if path != g.config {
				printNotApplied(cmd, "config", "the argument names the file to check; give only one of the two")
			}
			cfg, err := config.Load(path)
			if err != nil {
				return err
			}
			if err := checkAlerts(cfg.Alerts); err != nil {
				return err
			}
			cfg.Warnings = append(cfg.Warnings, checkPrograms(cfg)...)
			cfg.Warnings = append(cfg.Warnings, checkWatchedAddresses(cfg)...)
			output.Configuration(cmd.OutOrStdout(), path, cfg)
			return nil
		},
	}
}

// checkPrograms returns a warning for each program of a hook, a health check or the provider that cannot run as
// configured.
func checkPrograms(cfg *config.Config) (warnings []error) {
	commands := notify.Programs(cfg.Hooks).List()
	for i := range commands {
		commands[i].Key = "hooks." + commands[i].Key
	}
	for _, c := range cfg.Checks {
		if c.Command != nil {
			commands = append(commands, notify.Hook{Key: "check " + c.Name, Argv: c.Command.Command})
		}
	}
	if p := cfg.Provider.Command; p != nil {
		commands = append(commands, notify.Hook{Key: "claim", Argv: p.Claim}, notify.Hook{Key: "holder", Argv: p.Holder})
	}
	for _, c := range commands {
		if err := program.Inspect(c.Argv); err != nil {
			warnings = append(warnings, fmt.Errorf("%s: %w", c.Key, err))
		}
	}
	return warnings
}

// checkWatchedAddresses returns a warning if there are more floating IPs than the key outside watches. The daemon and the
// doctor do not repeat it, because no setting lifts the limit.
func checkWatchedAddresses(cfg *config.Config) []error {
	if !cfg.Outside || len(cfg.FloatingIPs) <= outside.MaxAddresses {
		return nil
	}
	const format = "floating_ips: outside watches only the first %d of these %d addresses, " +
		"so buoy does not notice if clients cannot reach %s"
	unwatched := view.FormatAddressList(cfg.FloatingIPs[outside.MaxAddresses:])
	return []error{fmt.Errorf(format, outside.MaxAddresses, len(cfg.FloatingIPs), unwatched)}
}

// checkAlerts validates the alert URLs that are written in the configuration. It skips entries that name a file.
func checkAlerts(entries []string) error {
	for i, text := range entries {
		entry, _ := notify.ParseEntry(text) // The package config has accepted it.
		if _, isFile := entry.File(); isFile {
			continue
		}
		if err := notify.CheckURL(entry.Target); err != nil {
			return &notify.Error{Key: fmt.Sprintf("alerts[%d]", i), Err: err}
		}
	}
	return nil
}
