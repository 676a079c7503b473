package setup

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file decides which of the operator's additions to the package's template get into the new buoy.yaml.

// chooseAdditions returns the template with only those additions that can apply. base is the configuration without
// them.
func (s *Setup) chooseAdditions(m *machineFacts, p *plan, base *config.Config) config.Template {
	chosen := m.template
	chosen.Additions = slices.DeleteFunc(slices.Clone(chosen.Additions), func(a config.Addition) bool {
		return s.explainUnkept(m, p, base, a) != ""
	})
	return chosen
}

// explainMisfit returns the error for additions that make the new configuration invalid. It leaves out the positions in
// err, because they are not those of the operator's file.
func (s *Setup) explainMisfit(err error) error {
	invalid, ok := errors.AsType[*config.Error](err)
	if !ok || len(invalid.Problems) == 0 {
		return err
	}
	misfit := fmt.Errorf("%s does not fit this cluster: %s; nothing was changed", s.Config, invalid.Problems[0].Message)
	return remedy.Add(misfit, "correct that key there, then try again")
}

// explainUnkept returns why setup cannot take the value of an addition, or "" if it can.
func (s *Setup) explainUnkept(m *machineFacts, p *plan, base *config.Config, a config.Addition) string {
	key := a.Key()
	isSameOnAll := slices.Contains([]string{"cluster", "timing", "spread"}, key) ||
		strings.HasSuffix(key, ".verify_interval")
	changesAuthentication := (strings.HasPrefix(key, "tls.") && base.TLS == nil) ||
		(key == "secret_file" && base.TLS != nil)
	switch {
	case key == "node.id":
		return "this machine's name is " + m.name
	case key == "node.role":
		return "this machine is a " + m.configRole()
	case key == "bootstrap_expect" || (key == "peers" && p.action != actionJoin):
		return "setup itself creates the cluster, or joins it"
	case m.haproxy == nil && !a.AppliesToWitness():
		return "this machine is a witness"
	case key == "pair" && findPairObstacle(base, nil) != "":
		return findPairObstacle(base, nil)
	case strings.HasPrefix(key, "provider.") && !strings.HasPrefix(key, "provider."+base.Provider.Kind+"."):
		return "the provider is " + base.Provider.Kind
	case p.action == actionJoin && (isSameOnAll || changesAuthentication):
		return "it must be as on the other members"
	case key == "checks.haproxy.socket" && !s.canUseSocket(m, m.template.FindText(key)):
		return "HAProxy has no such stats socket that buoy may open"
	case key == "checks.haproxy.monitor":
		if _, hasPath := m.haproxy.Serves(m.template.FindText(key)); !hasPath {
			return "HAProxy has no monitor-uri at that URL"
		}
	}
	return ""
}

// canUseSocket reports whether HAProxy has a stats socket at path that the daemon may open.
func (s *Setup) canUseSocket(m *machineFacts, path string) bool {
	return slices.Contains(m.haproxy.Sockets(), path) && s.Machine.canDaemonOpen(path)
}

// printAdditions prints what has become of each addition in m.config. base is the configuration without them.
func (s *Setup) printAdditions(m *machineFacts, p *plan, base *config.Config) {
	var kept, replacing, unkept []string
	for _, a := range m.template.Additions {
		_, isInConfig := a.Compare(m.config)
		isInConfig = isInConfig || a.Key() == "provider."+base.Provider.Kind // It only names the kind.
		if reason := s.explainUnkept(m, p, base, a); reason != "" && !isInConfig {
			unkept = append(unkept, "Setup does not keep your "+a.Key()+": "+reason+".")
			continue
		}
		kept = append(kept, a.Key())
		if isSet, isEqual := a.Compare(base); isSet && !isEqual && a.Key() != "alerts" {
			replacing = append(replacing, a.Key())
		}
	}
	if len(kept) > 0 {
		s.printText("Setup keeps what you have added to %s: %s.", s.Config, strings.Join(kept, ", "))
	}
	switch {
	case len(replacing) > 0 && p.action == actionJoin:
		s.printText("On this machine, your values replace those of the cluster: %s.", strings.Join(replacing, ", "))
	case len(replacing) > 0 && p.action == actionCreatePaused:
		s.printText("Your values replace those of keepalived: %s.", strings.Join(replacing, ", "))
	}
	for _, sentence := range unkept {
		s.printText("%s", sentence)
	}
}

// placeSecretFile returns the path that the operator has named in the template for the cluster's secret or the API
// token, or else usual, which is the usual name or path of that file.
func (m *machineFacts) placeSecretFile(usual string) string {
	named := ""
	switch filepath.Base(usual) {
	case "secret":
		named = m.template.FindText("secret_file")
	case m.cloud.TokenFile:
		named = m.template.FindText("provider." + m.cloud.Name + ".token_file")
	}
	if filepath.IsAbs(named) { // systemd gets a credential from the usual path.
		return named
	}
	return usual
}
