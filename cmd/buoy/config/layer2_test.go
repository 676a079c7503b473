package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// parseLayer2 parses a configuration with three floating IPs, and these keys of the provider.
func parseLayer2(keys string) (*Config, error) {
	return Parse("buoy.yaml", []byte("cluster: web\nnode: {id: lb1, listen: 10.0.0.2}\n"+
		"floating_ips: [10.115.0.100, 198.51.100.100, 'fd01::100']\nprovider:\n  layer2: {"+keys+"}\n"))
}

func mustParseLayer2(t *testing.T, keys string) *Config {
	t.Helper()
	c, err := parseLayer2(keys)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOtherInterfaces(t *testing.T) {
	c := mustParseLayer2(t, "interface: eth0, other_interfaces: {bond0.20: ['FD01::0100', 10.115.0.100]}")
	if got := fmt.Sprint(c.ListInterfaces()); got != "[{eth0 [198.51.100.100]} {bond0.20 [10.115.0.100 fd01::100]}]" {
		t.Error(got)
	}
	for _, empty := range []string{"other_interfaces: {}", "other_interfaces: "} {
		if mustParseLayer2(t, "interface: eth0, "+empty).HasOtherInterfaces() {
			t.Errorf("%q counts as the key", empty)
		}
	}
}

func TestMistakesInOtherInterfaces(t *testing.T) {
	for value, want := range map[string]string{
		"{eth2: [10.115.0.101]}":                       `eth2[0]: found "10.115.0.101"; allowed: an address of`,
		"{eth2: [10.115.0.100/24]}":                    "without a prefix length",
		"{eth2: [10.115.0.100, 10.115.0.100]}":         "eth2[1]: found \"10.115.0.100\"; allowed: each address once",
		"{eth2: [10.115.0.100], eth3: [10.115.0.100]}": "is listed for eth2 already",
		"{eth0: [10.115.0.100]}":                       "the name of a network interface other than eth0",
		"{a/b: [10.115.0.100]}":                        `found "a/b"`,
		"{eth2: []}":                                   "eth2: found no address",
		"{eth2: }":                                     "eth2: found no address",
		"{eth2: 10.115.0.100}":                         "allowed: a list",
		"[eth2]":                                       "found a list; allowed: a mapping, such as {eth2: [",
		"{eth2: [10.115.0.100, 198.51.100.100, 'fd01::100']}": "at least one for eth0",
	} {
		_, err := parseLayer2("interface: eth0, other_interfaces: " + value)
		invalid, _ := errors.AsType[*Error](err)
		if invalid == nil || len(invalid.Problems) != 1 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want only %q", value, err, want)
		}
	}
}

func TestDigestCoversWhichAddressesShareAnInterface(t *testing.T) {
	model := mustParseLayer2(t, "interface: eth0, other_interfaces: {eth2: [10.115.0.100], eth3: ['fd01::100']}")
	for keys, agrees := range map[string]bool{
		"interface: ens3, other_interfaces: {ens4: ['fd01::100'], ens5: [10.115.0.100]}": true,
		"interface: eth0, other_interfaces: {eth2: [10.115.0.100, 'fd01::100']}":         false,
		"interface: eth0, other_interfaces: {eth2: [10.115.0.100]}":                      false,
		"interface: eth0": false,
	} {
		if (mustParseLayer2(t, keys).Digest() == model.Digest()) != agrees {
			t.Errorf("%s: want it to agree: %v", keys, agrees)
		}
	}
}

func TestRenameInterfaces(t *testing.T) {
	const clusters = "[{eth0 [198.51.100.100]} {eth2 [10.115.0.100 fd01::100]}]"
	const renamed = "[{eth2 [198.51.100.100]} {eth0 [10.115.0.100 fd01::100]}]"
	first := mustParseLayer2(t, "interface: eth0, other_interfaces: {eth2: [10.115.0.100, 'fd01::100']}")
	for keys, want := range map[string]string{
		"interface: eth2, other_interfaces: {eth0: ['fd01::100', 10.115.0.100]}": renamed,
		"interface: eth0, other_interfaces: {eth2: [198.51.100.100]}":            renamed,
		"interface: ens3, other_interfaces: {ens4: [10.115.0.100]}":              clusters,
		"interface: ens3": clusters,
	} {
		own := mustParseLayer2(t, keys)
		renamed := RenameInterfaces(first.Share(RoleBalancer, false).Text, own)
		text, err := Compose(renamed, MachineSettings{Node: own.Node})
		if err != nil {
			t.Fatal(err)
		}
		if c, _ := Parse("", []byte(text)); fmt.Sprint(c.ListInterfaces()) != want {
			t.Errorf("%s: got %v", keys, c.ListInterfaces())
		}
	}
}
