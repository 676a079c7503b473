package haproxycfg

import (
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/program"
)

// systemd makes r reload HAProxy as the service unit.
func (r *Running) systemd(unit string) {
	r.Reload = func(ctx context.Context) error {
		out, err := program.Run(ctx, []string{"/usr/bin/systemctl", "reload", unit}, nil)
		if err != nil {
			return fmt.Errorf("systemctl reload %s: %s (%w)", unit, oneline.Of(out.Stderr), err)
		}
		return nil
	}
	r.Messages = func(ctx context.Context, since time.Time) string {
		argv := []string{"/usr/bin/journalctl", "--unit", unit, "--since", fmt.Sprintf("@%d", since.Unix()), "--output", "cat", "--no-pager"}
		out, _ := program.Run(ctx, argv, nil) // without a journal, the error from before is all
		return out.Stdout
	}
}

// ExplainFailedStart returns why haproxy.service has not started since then, in HAProxy's words; "" if it gives no reason.
// The journal has the reason even if the file is right, as when another program has the port. Without a journal, a test of
// the package's file may find it.
func ExplainFailedStart(ctx context.Context, since time.Time) string {
	r := &Running{}
	r.systemd("haproxy")
	if said := alerts(r.Messages(ctx, since)); said != "" {
		return said
	}
	out, _ := program.Run(ctx, []string{"/usr/sbin/haproxy", "-c", "-f", "/etc/haproxy/haproxy.cfg"}, nil) // Only its words count.
	return alerts(out.Stderr)
}
