package setup

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/config/keepalived"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file tells the operator what a migration would lose or change.

// refuseLosses returns an error that names each loss with its remedy, or nil if there are no losses.
func refuseLosses(losses []keepalived.Loss) error {
	describe := func(l keepalived.Loss) string { return fmt.Sprintf("%s:%d: %s", l.At.File, l.At.Line, l.Problem) }
	if len(losses) == 0 {
		return nil
	}
	if len(losses) == 1 {
		return remedy.Add(fmt.Errorf("setup cannot copy %s; nothing was changed", describe(losses[0])), "%s",
			losses[0].Remedy)
	}
	var lines []string
	for _, l := range losses {
		lines = append(lines, describe(l)+"; "+l.Remedy)
	}
	return errors.New("setup cannot copy these lines; nothing was changed. Correct them, then try again:\n  " +
		strings.Join(lines, "\n  "))
}

// printRemarks prints what the conversion has to say, and what setup does not resolve.
func (s *Setup) printRemarks(m *machineFacts, remarks []string) {
	if len(remarks) == 0 {
		return
	}
	s.printText("\nRemarks on %s. What buoy does not take over ends when keepalived stops:", m.keepalived.Config)
	for _, remark := range remarks {
		output.Entry(s.Out, "  - ", remark)
	}
	s.printText("")
}

// reviewJoinBesideKeepalived compares own, the conversion of this machine's keepalived.conf, with m.config, which has
// the cluster's checks and hooks instead. It prints what differs. A loss is an error, unless m.config has something in
// its place, as when the operator has moved the command into a script on the first machine.
func (s *Setup) reviewJoinBesideKeepalived(m *machineFacts, own *config.Config, losses []keepalived.Loss) error {
	converted, planned := listMigratedSettings(own), listMigratedSettings(m.config)
	var differing []string
	for _, name := range slices.Sorted(maps.Keys(converted)) {
		if !reflect.DeepEqual(converted[name], planned[name]) {
			differing = append(differing, name)
		}
	}
	var unreplaced []keepalived.Loss
	for _, l := range losses {
		isReplaced := planned[l.Setting] != nil && !reflect.DeepEqual(converted[l.Setting], planned[l.Setting])
		if !isReplaced && l.Setting != "claim" { // The cluster's provider moves the address.
			l.Remedy = "the cluster does not run it either. Put it into a script, and make that the " + l.Setting +
				" on the members, or delete this line"
			unreplaced = append(unreplaced, l)
		} else if !slices.Contains(differing, l.Setting) {
			differing = append(differing, l.Setting)
		}
	}
	if err := refuseLosses(unreplaced); err != nil {
		return err
	}
	if len(differing) > 0 {
		s.printText("This machine gets the cluster's settings. From its own %s, these are missing there, "+
			"or differ: %s.", m.keepalived.Config, strings.Join(differing, ", "))
	}
	return nil
}

// listMigratedSettings returns the settings of c that a keepalived.conf can have, by the names that [keepalived.Loss]
// uses. It leaves out defaults, and the check of HAProxy, which setup writes itself.
func listMigratedSettings(c *config.Config) map[string]any {
	settings := map[string]any{}
	for _, check := range c.Checks {
		if check.HAProxy == nil {
			settings["check "+check.Name] = check
		}
	}
	for _, hook := range notify.Programs(c.Hooks).List() {
		settings["hook "+hook.Key] = hook.Argv
	}
	for _, ip := range c.FloatingIPs {
		if ip != config.ExampleIP { // The conversion writes that if it finds no address.
			settings["address "+ip.String()] = true
		}
	}
	if l := c.Provider.Layer2; l != nil {
		settings["interface"] = l.Interface
		for ip, name := range l.OtherInterfaces {
			settings["interface of "+ip.String()] = name
		}
	}
	if c.Provider.Command != nil {
		settings["claim"] = c.Provider.Command.Claim
	}
	if len(c.Alerts) > 0 {
		settings["alerts"] = c.Alerts
	}
	if !c.Preempt {
		settings["preempt"] = c.Preempt
	}
	if c.PreemptDelay > 0 {
		settings["preempt_delay"] = c.PreemptDelay
	}
	return settings
}
