package setup

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

const (
	twoSidedConfig = "cluster: web\nfloating_ips: [198.51.100.100, 10.115.0.100]\n" +
		"provider: {layer2: {interface: eth1, other_interfaces: {eth2: [10.115.0.100]}}}\n"
	sharedNetworkNote = "all addresses go down"
)

// formatTwoSidedConf returns a keepalived.conf with one instance, which has the inside address on this card.
func formatTwoSidedConf(insideCard string) string {
	return formatInstance("A", "10.115.0.100/24 dev "+insideCard+"\n198.51.100.100 dev eth1", "")
}

// plugIn gives the machine eth1 on the outside, and an inside card. Its members' address stays on eth0.
func (f *fakeMachine) plugIn(insideCard string) {
	f.otherCards = map[string]netip.Prefix{
		"eth1": netip.MustParsePrefix("198.51.100.2/24"), insideCard: netip.MustParsePrefix("10.115.0.2/24"),
	}
}

func (f *fakeMachine) wantInsideCard(name string) {
	f.t.Helper()
	c, err := config.Load(f.path("buoy.yaml"))
	if err != nil || c.Provider.Layer2.Interface != "eth1" ||
		c.Provider.Layer2.InterfaceOf(addr("10.115.0.100")) != name {
		f.t.Errorf("want the inside address on %s: %v\n%s", name, err, f.read("buoy.yaml"))
	}
}

func TestMigrationOfTwoInterfaces(t *testing.T) {
	f := newMachineWithConf(t, formatTwoSidedConf("eth2"))
	f.plugIn("eth3")
	f.fails(Options{Yes: true}, "", "10.115.0.100 is not on eth2")
	f.plugIn("eth2")
	if shown := f.succeeds(Options{Yes: true}, "", "10.115.0.0/24 dev eth2"); strings.Contains(shown, "will talk on") {
		t.Errorf("the members have a network of their own:\n%s", shown)
	}
	f.wantInsideCard("eth2")
}

func TestSetupSaysIfTheMembersShareAnInterface(t *testing.T) {
	f := newMachineWithConf(t, formatTwoSidedConf("eth2"))
	f.plugIn("eth2")
	f.succeeds(Options{Yes: true, Print: true, Listen: addr("10.115.0.2")}, "", "will talk on eth2", sharedNetworkNote)
}

func TestEachInterfaceNeedsAnAddressOfItsOwn(t *testing.T) {
	f := newMachineWithConf(t, formatTwoSidedConf("eth2"))
	f.plugIn("eth2")
	f.otherCards["eth2"] = netip.MustParsePrefix("10.115.0.100/24")
	f.fails(Options{Yes: true}, "", "eth2 has no IPv4 address of its own")
}

func TestJoiningBalancerLacksAnInterface(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.shared = twoSidedConfig
	f.plugIn("ens5")
	inviteTo(f)
	join := Options{Yes: true, CodeFile: f.path("code")}
	f.fails(join, "", "no interface eth2", "10.115.0.100", "nothing was changed",
		"layer2: {interface: eth1, other_interfaces: {eth2: [10.115.0.100]}}")
	f.wantActions()

	f.editTemplate("", "  digitalocean: {}", "  layer2: {interface: eth1, other_interfaces: {ens5: [10.115.0.100]}}")
	f.succeeds(join, "", "lb1 is a voting member")
	f.wantInsideCard("ens5")
}

func TestJoiningBalancerHasTheNamesSwapped(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.shared = twoSidedConfig
	f.plugIn("eth2")
	f.otherCards["eth1"], f.otherCards["eth2"] = f.otherCards["eth2"], f.otherCards["eth1"]
	inviteTo(f)
	f.fails(Options{Yes: true, CodeFile: f.path("code")}, "", "198.51.100.100 would be on eth1", "its network on eth2")
	f.wantActions()
}

func TestJoiningAClusterWithoutTheInsideAddress(t *testing.T) {
	f := newMachineWithConf(t, formatTwoSidedConf("eth2"))
	f.shared = "cluster: web\nfloating_ips: [198.51.100.100]\nprovider: {layer2: {interface: eth1}}\n"
	f.plugIn("eth2")
	inviteTo(f)
	shown := f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, "", "address 10.115.0.100")
	if strings.Contains(shown, "address 198.51.100.100") {
		t.Errorf("the outside address is no difference:\n%s", shown)
	}
}

func TestJoiningBalancerTakesTheNamesFromKeepalived(t *testing.T) {
	f := newMachineWithConf(t, formatTwoSidedConf("ens5"))
	f.shared = twoSidedConfig
	f.plugIn("ens5")
	inviteTo(f)
	if shown := f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, ""); strings.Contains(shown, "differ") {
		t.Errorf("other names are no difference:\n%s", shown)
	}
	f.wantInsideCard("ens5")
}
