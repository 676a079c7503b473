package config

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/buoy-lb/buoy/assigner/clouds"
)

// Change is a key that differs between two configurations.
type Change struct {
	Key string // the full name, such as node.listen
	// Old and New are the values as text. Both are empty for a list that a running daemon can apply: lists are long.
	Old, New string
	// Live is true if a running daemon can apply the change. Otherwise it needs a restart.
	Live bool
}

// String returns the key and, unless they are empty, the values.
func (c Change) String() string {
	if c.Old == c.New {
		return c.Key
	}
	return fmt.Sprintf("%s: %s -> %s", c.Key, c.Old, c.New)
}

// Changes returns the keys whose values differ between c and next, in the order of listSettings.
func (c *Config) Changes(next *Config) []Change {
	before, after := c.listSettings(), next.listSettings()
	if c.Provider.Kind == next.Provider.Kind { // Otherwise the kind is the only change of the provider to report.
		before = append(before, c.Provider.listSettings()...)
		after = append(after, next.Provider.listSettings()...)
	}
	var changes []Change
	for i, was := range before {
		is := after[i]
		if reflect.DeepEqual(was.value, is.value) {
			continue
		}
		changes = append(changes, Change{Key: was.key, Old: was.formatValue(), New: is.formatValue(), Live: was.live})
	}
	return changes
}

// setting is one key, or one section that changes as a whole.
type setting struct {
	key   string
	value any
	live  bool
}

// The values of setting.live.
const (
	appliesLive  = true
	needsRestart = false
)

// formatValue returns the value for a Change, without secrets. It returns "" for a list that a running daemon can apply.
func (s setting) formatValue() string {
	if s.live && reflect.ValueOf(s.value).Kind() == reflect.Slice {
		return ""
	}
	return Printable(fmt.Sprint(s.value))
}

// listSettings returns all keys with their values, except the keys inside the provider's section.
func (c *Config) listSettings() []setting {
	files, tlsState := TLS{}, "none"
	if c.TLS != nil {
		files, tlsState = *c.TLS, "given"
	}
	return []setting{
		{"cluster", c.Cluster, needsRestart},
		{"node.id", c.Node.ID, needsRestart},
		{"node.listen", c.Node.Listen, needsRestart},
		{"node.allow_public_listen", c.Node.AllowPublicListen, appliesLive}, // It only affects the validation of this file.
		{"node.advertise", c.Node.Advertise, needsRestart},
		{"node.role", c.Node.Role, needsRestart},
		{"node.data_dir", c.Node.DataDir, needsRestart},
		{"secret_file", c.SecretFile, appliesLive},
		{"tls", tlsState, needsRestart},
		{"tls.cert_file", files.CertFile, appliesLive},
		{"tls.key_file", files.KeyFile, appliesLive},
		{"tls.ca_file", files.CAFile, appliesLive},
		{"socket", c.Socket, needsRestart},
		{"http", cmp.Or(c.HTTP, "off"), needsRestart},
		{"bootstrap_expect", c.BootstrapExpect, appliesLive}, // A node ignores it once it is a member.
		{"peers", c.Peers, appliesLive},
		{"priority", c.Priority, appliesLive},
		{"preempt", c.Preempt, appliesLive},
		{"preempt_delay", c.PreemptDelay, appliesLive},
		{"restart_grace", c.RestartGrace, appliesLive},
		{"remove_after", c.RemoveAfter, appliesLive},
		{"ports", []any{c.Ports, c.FindsPorts}, appliesLive},
		{"outside", c.Outside, appliesLive},
		{"pair", c.Pair, appliesLive},
		{"bridge.move_after", c.Bridge.MoveAfter, appliesLive},
		{"bridge.client_address", c.Bridge.ClientAddress, appliesLive}, // Only `buoy bridge` uses it.
		{"timing.heartbeat", c.Timing.Heartbeat, needsRestart},
		{"timing.election", c.Timing.Election, needsRestart},
		{"timing.lease", c.Timing.Lease, needsRestart},
		{"floating_ips", c.FloatingIPs, needsRestart},
		{"spread", c.Spread, needsRestart},
		{"checks", c.Checks, appliesLive},
		{"hooks.on_master", c.Hooks.OnMaster, appliesLive},
		{"hooks.on_backup", c.Hooks.OnBackup, appliesLive},
		{"hooks.on_fault", c.Hooks.OnFault, appliesLive},
		{"hooks.on_stop", c.Hooks.OnStop, appliesLive},
		{"hooks.notify", c.Hooks.Notify, appliesLive},
		{"hooks.timeout", c.Hooks.Timeout, appliesLive},
		{"alerts", c.Alerts, appliesLive},
		{"log.level", c.Log.Level, appliesLive},
		{"log.format", c.Log.Format, needsRestart},
		{"provider", cmp.Or(c.Provider.Kind, "none"), needsRestart},
	}
}

// listSettings returns the keys of the configured provider with their values.
func (p Provider) listSettings() []setting {
	var keys []setting
	switch {
	case p.Cloud != nil:
		c := p.Cloud
		keys = []setting{
			{clouds.Of(p.Kind).IDKey, formatInstance(c.Instance), needsRestart},
			{"api_url", c.APIURL, needsRestart},
			{"metadata_url", c.MetadataURL, needsRestart},
		}
		if clouds.Of(p.Kind).HasToken() {
			keys = append(keys, setting{"token_file", c.TokenFile, needsRestart})
		}
	case p.Command != nil:
		c := p.Command
		keys = []setting{
			{"claim", c.Claim, needsRestart},
			{"holder", c.Holder, needsRestart},
			{"instance", c.Instance, needsRestart},
			{"timeout", c.Timeout, needsRestart},
		}
	case p.Layer2 != nil:
		keys = []setting{
			{"interface", p.Layer2.Interface, needsRestart},
			{"other_interfaces", p.Layer2.OtherInterfaces, needsRestart},
			{"keep_without_majority", p.Layer2.KeepWithoutMajority, needsRestart},
		}
	default:
		return nil
	}
	keys = append(keys, setting{"verify_interval", p.VerifyInterval, needsRestart})
	for i := range keys {
		keys[i].key = "provider." + p.Kind + "." + keys[i].key
	}
	return keys
}

func formatInstance(id string) string {
	return cmp.Or(id, "auto")
}
