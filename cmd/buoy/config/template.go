package config

import "github.com/goccy/go-yaml"

// IsTemplate reports whether text is the buoy.yaml that the package installs, with the addresses not yet filled in.
func IsTemplate(text []byte) bool {
	var c struct {
		Node struct {
			Listen any `yaml:"listen"`
		} `yaml:"node"`
		FloatingIPs []any `yaml:"floating_ips"`
	}
	_, tooDeep := tokenizeWithLimits(string(text))
	return tooDeep == nil && yaml.Unmarshal(text, &c) == nil && c.Node.Listen == nil && c.FloatingIPs != nil && len(c.FloatingIPs) == 0
}
