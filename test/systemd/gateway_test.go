//go:build machines

package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/dotest"
)

// gatewayRules translate each packet by itself, so a connection dies with its public address. An instance without a public
// address reaches neither another public address nor the API. The set probed gathers the targets of the members' probes.
const gatewayRules = `table ip gateway {
	map to_private { type ipv4_addr : ipv4_addr; }
	map to_public { type ipv4_addr : ipv4_addr; }
	set connected { type ipv4_addr; }
	set probed { type ipv4_addr; flags dynamic; }
	chain to_api { ip saddr != @connected drop; }
	chain inward {
		type filter hook prerouting priority raw;
		ip daddr ` + publicEC2 + ` jump to_api
		ip daddr != 10.114.0.0/20 tcp dport 80 add @probed { ip daddr }
		ip daddr set ip daddr map @to_private meta mark set 1
	}
	chain outward {
		type filter hook forward priority 0;
		meta mark 1 ip saddr set ip saddr map @to_public accept
		meta mark 1 drop
	}
}`

// startGateway makes the router the internet gateway of a VPC, which follows the public addresses of the region's instances.
// So the members' probes of each other work, and get lost, as they do at AWS.
func startGateway(t *testing.T, region *awstest.Server) {
	t.Helper()
	runOnHost(t, "ip", "address", "add", publicEC2+"/32", "dev", "lo")
	runOnHost(t, "ip", "route", "add", "blackhole", "default") // Nothing answers for a released address.
	forwardPackets(t)
	runOnHost(t, "nft", gatewayRules)
	keepApplied(t, "nft", func() string { return formatTranslations(region) })
}

// reservedIPRules send the packets for the reserved IP to the anchor address, and mark them.
var reservedIPRules = fmt.Sprintf(`table ip gateway {
	chain inward { type filter hook prerouting priority mangle; ip daddr %[1]s meta mark set 1; }
	chain to_anchor { type nat hook prerouting priority dstnat; ip daddr %[1]s dnat to %[2]s; }
	chain outward { type nat hook postrouting priority srcnat; meta mark 1 masquerade; }
}`, floatingIP, anchor)

// routeReservedIP makes the router deliver the machines' packets for the reserved IP to its holder, as DigitalOcean does. These
// packets have a routing table of their own, because a customer changes its route only between two requests.
func routeReservedIP(t *testing.T, cloud *dotest.Server) {
	t.Helper()
	forwardPackets(t)
	runOnHost(t, "nft", reservedIPRules)
	runOnHost(t, "ip", "rule", "add", "fwmark", "1", "table", "1")
	keepApplied(t, "ip", func() string {
		if cloud.Holder(floatingIP) == 0 {
			return "route replace blackhole " + anchor.String() + " table 1"
		}
		at, via := toDroplet(cloud)()
		return "route replace " + at + " via " + via + " table 1"
	})
}

// forwardPackets makes the test's own network namespace a router.
func forwardPackets(t *testing.T) {
	t.Helper()
	for setting, value := range map[string]string{"ip_forward": "1", "conf/all/send_redirects": "0", "conf/vpc/send_redirects": "0"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+setting, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// keepApplied runs a program each time that its arguments have changed, until the test ends.
func keepApplied(t *testing.T, program string, formatArguments func() string) {
	var following sync.WaitGroup
	t.Cleanup(following.Wait)
	following.Go(func() {
		applied := ""
		for tick := time.NewTicker(10 * time.Millisecond); t.Context().Err() == nil; <-tick.C {
			arguments := formatArguments()
			if arguments == applied {
				continue
			}
			if out, err := exec.Command(program, strings.Fields(arguments)...).CombinedOutput(); err != nil {
				t.Errorf("%s %s: %v\n%s", program, arguments, err, out)
				return
			}
			applied = arguments
		}
	})
}

// formatTranslations returns the commands for nft that give the gateway the present public addresses.
func formatTranslations(region *awstest.Server) string {
	commands := []string{"flush map ip gateway to_private; flush map ip gateway to_public; flush set ip gateway connected"}
	for i, id := range instances {
		public := region.PublicAddress(id)
		if !public.IsValid() || strings.Contains(strings.Join(commands, ""), " "+public.String()+" ") {
			continue // If the address has moved during this loop, the next round shows where it is.
		}
		commands = append(commands, fmt.Sprintf("add element ip gateway to_private { %[1]s : %[2]s }; "+
			"add element ip gateway to_public { %[2]s : %[1]s }; add element ip gateway connected { %[2]s }", public, formatPrivateAddress(i)))
	}
	return strings.Join(commands, "; ")
}
