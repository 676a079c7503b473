package haproxycfg

import (
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/program"
)

// useSystemdUnit sets Reload and Messages to use this systemd unit.
func (r *Running) useSystemdUnit(unit string) {
	r.Reload = func(ctx context.Context) error {
		out, err := program.Run(ctx, []string{"/usr/bin/systemctl", "reload", unit}, nil)
		if err != nil {
			_, stderr := out.Redact()
			return fmt.Errorf("systemctl reload %s: %s (%w)", unit, oneline.Of(stderr), err)
		}
		return nil
	}
	r.Messages = func(ctx context.Context, since time.Time) string {
		argv := []string{"/usr/bin/journalctl", "--unit", unit, "--since", fmt.Sprintf("@%d", since.Unix()), "--output", "cat", "--no-pager"}
		out, _ := program.Run(ctx, argv, nil) // Without a journal, there are no messages to add.
		stdout, _ := out.Redact()
		return stdout
	}
}

// ExplainFailedStart returns why haproxy.service has failed to start since the given time, in HAProxy's words, or "" if it
// gives no reason. The journal has the reason even if the file is valid, as when another program has the port. Without a
// journal, `haproxy -c` on the default file may find the reason.
func ExplainFailedStart(ctx context.Context, since time.Time) string {
	r := &Running{}
	r.useSystemdUnit("haproxy")
	if said := extractAlerts(r.Messages(ctx, since)); said != "" {
		return said
	}
	// Only the output matters.
	out, _ := program.Run(ctx, []string{"/usr/sbin/haproxy", "-c", "-f", "/etc/haproxy/haproxy.cfg"}, nil)
	_, stderr := out.Redact()
	return extractAlerts(stderr)
}
