package doctor

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
)

// AsRoot is what the doctor finds out before it becomes the daemon's user, because only root can.
type AsRoot struct {
	// Sites are the names in HAProxy's certificates, from [hostcheck.FindSiteNames].
	Sites map[string]string
	// HAProxy is the process that the health checks query, or nil if it was not found. The daemon's user may be unable to
	// read its configuration.
	HAProxy *haproxycfg.Running
	// Validated says that HAProxy has tested its files. Invalid is why it would not start with them.
	Validated bool
	Invalid   error
	// CannotKeep is why keep_without_majority cannot work. It is nil if the key works, or is off.
	CannotKeep error
}

// ExamineAsRoot returns what only root can find out about the node that cfg configures.
func ExamineAsRoot(ctx context.Context, cfg *config.Config) AsRoot {
	found := AsRoot{Sites: hostcheck.FindSiteNames(ctx, cfg, true), CannotKeep: checkKeeping(ctx, cfg)}
	ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
	defer cancel()
	found.HAProxy = findHAProxy(ctx, cfg)
	if found.HAProxy == nil || os.Geteuid() != 0 { // Another user cannot read the keys, so HAProxy would refuse a valid file.
		return found
	}
	err := found.HAProxy.Validate(ctx)
	if ctx.Err() == nil && !errors.Is(err, haproxycfg.ErrOtherUser) {
		found.Validated = true
		found.Invalid = err
	}
	return found
}

// findHAProxy returns the HAProxy whose stats socket a health check names, or nil if no HAProxy answers there.
func findHAProxy(ctx context.Context, cfg *config.Config) *haproxycfg.Running {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	shared := cmp.Or(hostcheck.FindCheckedHAProxies(ctx, cfg)...)
	if shared == nil {
		return nil
	}
	// The doctor needs the text too, which it may be unable to read later. findInstallation reports an error.
	haproxy, _ := haproxycfg.FindByPID(shared.PID)
	return haproxy
}
