package wiring

import (
	"reflect"
	"slices"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/healthcheck"
)

// Checks returns the checks of next. Those that are also in now have only a name, and continue unchanged. site is as
// in Checker.
func Checks(now, next []config.Check, site func() healthcheck.Site) []healthcheck.Spec {
	var specs []healthcheck.Spec
	for _, c := range next {
		spec := healthcheck.Spec{Name: c.Name}
		if !slices.ContainsFunc(now, func(old config.Check) bool { return reflect.DeepEqual(old, c) }) {
			spec = healthcheck.Spec{
				Name: c.Name, Interval: c.Interval, Timeout: c.Timeout, Rise: c.Rise, Fall: c.Fall,
				Weight: c.Weight, Reverse: c.Reverse, InitFail: c.InitFail, Checker: Checker(c, site),
			}
		}
		specs = append(specs, spec)
	}
	return specs
}

// Checker returns the checker for the kind of c. Package config ensures that there is exactly one kind. site returns what
// clients use. If it is nil, a check of HAProxy only finds out whether HAProxy lives.
func Checker(c config.Check, site func() healthcheck.Site) healthcheck.Checker {
	switch {
	case c.HAProxy != nil:
		h := healthcheck.NewHAProxy(c.HAProxy.Socket, c.HAProxy.Monitor, c.HAProxy.SoftWeight)
		h.MonitorOptions, h.MonitorOptional = healthcheck.RequestOptions(c.HAProxy.Request), c.HAProxy.MonitorOptional
		h.Site, h.LifeOnly = site, site == nil
		return h
	case c.HTTP != nil:
		return &healthcheck.HTTP{
			URL: c.HTTP.URL, Options: healthcheck.RequestOptions(c.HTTP.Request),
			Status: c.HTTP.Status, SoftStatus: c.HTTP.SoftStatus, SoftWeight: c.HTTP.SoftWeight,
		}
	case c.TCP != nil:
		return &healthcheck.TCP{Address: c.TCP.Address}
	case c.Process != nil:
		p := healthcheck.NewProcess(c.Process.Name, c.Process.PIDFile)
		p.Reverse = c.Reverse
		return p
	default:
		return healthcheck.NewCommand(c.Command.Command)
	}
}
