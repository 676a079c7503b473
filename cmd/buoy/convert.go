package main

import (
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/config/keepalived"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/network"
)

func newConvertCommand() *cobra.Command {
	var o keepalived.Options
	cmd := &cobra.Command{
		Use:   "convert KEEPALIVED_CONF",
		Short: "Convert a keepalived.conf to a buoy.yaml",
		Long: `Convert a keepalived.conf to a buoy.yaml, and print it; no file is changed. Comments explain where buoy
behaves differently, and TODO marks what you must fill in. Unsupported settings are also listed on stderr.

Exit status 1: there is nothing to convert. 2: the file cannot be read or parsed.`,
		Example: `  buoy convert /etc/keepalived/keepalived.conf > buoy.yaml
  buoy check buoy.yaml`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Host == "" {
				o.Address, o.RouteInterface = findPrivateAddress, network.FindRouteInterface()
			}
			r, err := keepalived.Convert(args[0], o)
			if err != nil {
				return err
			}
			fmt.Fprint(cmd.OutOrStdout(), r.YAML)
			for _, missing := range r.Missing {
				output.Progress(cmd.ErrOrStderr(), "%s", missing)
			}
			if r.TODO > 0 {
				output.Progress(cmd.ErrOrStderr(), "to fill in, marked TODO: %d", r.TODO)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&o.Host, "host", "", "convert for the host with this `name`, like keepalived -i (default: this one)")
	cmd.Flags().StringVar(&o.Instance, "instance", "", "convert only the vrrp_instance or vrrp_sync_group `name`")
	return cmd
}

// findPrivateAddress returns this host's private IPv4 address on an interface, or the zero Addr if there is none.
func findPrivateAddress(iface string) netip.Addr {
	for _, prefix := range network.AddressesOf(iface) {
		if prefix.Addr().Is4() && config.IsPrivate(prefix.Addr()) {
			return prefix.Addr()
		}
	}
	return netip.Addr{}
}
