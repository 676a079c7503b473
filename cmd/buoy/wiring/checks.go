package wiring

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/healthcheck"
)

// Checks returns the specs for the health checks in next. A check that is also in now gets a spec with only its name,
// which tells the monitor to keep the running check. For site, see Checker.
func Checks(now, next []config.Check, site func() healthcheck.Site) []healthcheck.Spec {
	var specs []healthcheck.Spec
	for _, c := range next {
		spec := healthcheck.Spec{Name: c.Name}
		if !slices.ContainsFunc(now, func(old config.Check) bool { return reflect.DeepEqual(old, c) }) {
			spec = healthcheck.Spec{
				Name: c.Name, Interval: c.Interval, StandbyInterval: c.StandbyInterval, Timeout: c.Timeout, Rise: c.Rise, Fall: c.Fall,
				Weight: c.Weight, Reverse: c.Reverse, InitFail: c.InitFail, Checker: Checker(c, site),
			}
		}
		specs = append(specs, spec)
	}
	return specs
}

// Checker returns the checker for the kind of c. site returns the backends and ports that clients use. If site is nil, a check of
// HAProxy only finds out whether HAProxy is alive.
//
// Package config ensures that c has exactly one kind. So an unknown kind is a programming error, and Checker panics.
func Checker(c config.Check, site func() healthcheck.Site) healthcheck.Checker {
	switch {
	case c.HAProxy != nil:
		h := healthcheck.NewHAProxy(c.HAProxy.Socket, c.HAProxy.Monitor, c.HAProxy.SoftWeight)
		h.MonitorOptions = healthcheck.RequestOptions(c.HAProxy.Request)
		h.MonitorOptional = c.HAProxy.MonitorOptional
		if c.HAProxy.FindsMonitor && site != nil { // The values are those that setup writes for such a URL.
			h.FindsMonitor, h.MonitorOptional, h.MonitorOptions.Insecure = true, healthcheck.TolerateAll, true
		}
		h.Site = site
		h.LifeOnly = site == nil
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
	case c.Command != nil:
		return healthcheck.NewCommand(c.Command.Command)
	}
	panic("wiring.Checker has no case for the kind of check " + c.Name)
}

// ListCheckedSites returns the names of the sites that the health checks request. If they request no site by name, it
// returns the single name "", which stands for the default certificate.
func ListCheckedSites(c *config.Config) (names []string) {
	add := func(name string) {
		if _, err := netip.ParseAddr(name); err != nil && strings.Contains(name, ".") {
			names = append(names, name)
		}
	}
	for _, check := range c.Checks {
		if check.HAProxy != nil {
			add(check.HAProxy.Request.ServerName)
		}
		if check.HTTP != nil {
			add(check.HTTP.Request.ServerName)
		}
	}
	if names == nil {
		return []string{""}
	}
	return names
}
