package config

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"

	"github.com/buoy-lb/buoy/assigner/clouds"
)

// Change is a key that differs between two configurations.
type Change struct {
	Key string // as in the file: node.listen
	// Old and New are the values as text. They are empty if a running daemon can apply them and they are long.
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

// Changes returns what differs in next, in the order of the file.
func (c *Config) Changes(next *Config) []Change {
	before, after := c.settings(), next.settings()
	if c.Provider.Kind == next.Provider.Kind { // else the kind is the only change to report
		before, after = append(before, c.Provider.settings()...), append(after, next.Provider.settings()...)
	}
	var changes []Change
	for i, was := range before {
		is := after[i]
		if reflect.DeepEqual(was.value, is.value) {
			continue
		}
		changes = append(changes, Change{Key: was.key, Old: was.text(), New: is.text(), Live: was.live})
	}
	return changes
}

// setting is one key, or one section that changes as a whole.
type setting struct {
	key   string
	value any
	live  bool
}

const (
	live    = true
	restart = false
)

func (s setting) text() string {
	if s.live && reflect.ValueOf(s.value).Kind() == reflect.Slice {
		return ""
	}
	return Printable(fmt.Sprint(s.value))
}

// settings returns all keys except those of the provider.
func (c *Config) settings() []setting {
	own, trust := TLS{}, "none"
	if c.TLS != nil {
		own, trust = *c.TLS, "given"
	}
	return []setting{
		{"cluster", c.Cluster, restart},
		{"node.id", c.Node.ID, restart},
		{"node.listen", c.Node.Listen, restart},
		{"node.allow_public_listen", c.Node.AllowPublicListen, live}, // only a check of the addresses
		{"node.advertise", c.Node.Advertise, restart},
		{"node.role", c.Node.Role, restart},
		{"node.data_dir", c.Node.DataDir, restart},
		{"secret_file", c.SecretFile, live},
		{"tls", trust, restart},
		{"tls.cert_file", own.CertFile, live},
		{"tls.key_file", own.KeyFile, live},
		{"tls.ca_file", own.CAFile, live},
		{"socket", c.Socket, restart},
		{"http", cmp.Or(c.HTTP, "off"), restart},
		{"bootstrap_expect", c.BootstrapExpect, live}, // members do not use it
		{"peers", c.Peers, live},
		{"priority", c.Priority, live},
		{"preempt", c.Preempt, live},
		{"preempt_delay", c.PreemptDelay, live},
		{"restart_grace", c.RestartGrace, live},
		{"remove_after", c.RemoveAfter, live},
		{"ports", c.Ports, live},
		{"outside", c.Outside, live},
		{"bridge.move_after", c.Bridge.MoveAfter, live},
		{"bridge.client_address", c.Bridge.ClientAddress, live}, // the daemon does not use it
		{"timing.heartbeat", c.Timing.Heartbeat, restart},
		{"timing.election", c.Timing.Election, restart},
		{"timing.lease", c.Timing.Lease, restart},
		{"floating_ips", c.FloatingIPs, restart},
		{"spread", c.Spread, restart},
		{"checks", c.Checks, live},
		{"hooks.on_master", c.Hooks.OnMaster, live},
		{"hooks.on_backup", c.Hooks.OnBackup, live},
		{"hooks.on_fault", c.Hooks.OnFault, live},
		{"hooks.on_stop", c.Hooks.OnStop, live},
		{"hooks.notify", c.Hooks.Notify, live},
		{"hooks.timeout", c.Hooks.Timeout, live},
		{"alerts", c.Alerts, live},
		{"log.level", c.Log.Level, live},
		{"log.format", c.Log.Format, restart},
		{"provider", cmp.Or(c.Provider.Kind, "none"), restart},
	}
}

// settings returns the keys of the provider's kind.
func (p Provider) settings() []setting {
	var keys []setting
	switch {
	case p.Cloud != nil:
		c := p.Cloud
		keys = []setting{
			{"token_file", c.TokenFile, restart},
			{clouds.Of(p.Kind).IDKey, orAuto(c.Instance), restart},
			{"api_url", c.APIURL, restart},
			{"metadata_url", c.MetadataURL, restart},
		}
	case p.Command != nil:
		c := p.Command
		keys = []setting{
			{"claim", c.Claim, restart},
			{"holder", c.Holder, restart},
			{"instance", c.Instance, restart},
			{"timeout", c.Timeout, restart},
		}
	case p.Layer2 != nil:
		keys = []setting{{"interface", p.Layer2.Interface, restart}}
	default:
		return nil
	}
	keys = append(keys, setting{"verify_interval", p.VerifyInterval, restart})
	for i := range keys {
		keys[i].key = "provider." + p.Kind + "." + keys[i].key
	}
	return keys
}

func orAuto(id int64) string {
	if id == 0 {
		return "auto"
	}
	return strconv.FormatInt(id, 10)
}
