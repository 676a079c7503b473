package daemon

import (
	"context"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"
)

// sdNotify sends state to the service manager, if the unit wants notifications (Type=notify, WatchdogSec=).
func sdNotify(state string, log hclog.Logger) {
	if _, err := sd.SdNotify(false, state); err != nil {
		log.Warn("cannot notify systemd", "state", state, "error", err)
	}
}

// notifyWatchdog notifies the service manager regularly until ctx ends. Without these messages, the service manager
// restarts the daemon.
func notifyWatchdog(ctx context.Context, log hclog.Logger) {
	interval, err := sd.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("cannot read systemd's watchdog settings", "error", err)
	}
	if err != nil || interval == 0 {
		return
	}
	tick := time.NewTicker(interval / 3)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			sdNotify(sd.SdNotifyWatchdog, log)
		}
	}
}
