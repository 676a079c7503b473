//go:build full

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
)

// gatewayRules translate each packet by itself, so a connection dies with its public address. An instance without a public
// address reaches neither another public address nor the API. The set probed gathers the targets of the members' probes.
const gatewayRules = `table ip gateway {
	map to_private { type ipv4_addr : ipv4_addr; }
	map to_public { type ipv4_addr : ipv4_addr; }
	set connected { type ipv4_addr; }
	set probed { type ipv4_addr; flags dynamic; }
	chain inward {
		type filter hook prerouting priority raw;
		ip daddr ` + publicEC2 + ` ip saddr != @connected drop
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
	run(t, "ip", "address", "add", publicEC2+"/32", "dev", "lo")
	run(t, "ip", "route", "add", "blackhole", "default") // Nothing answers for a released address.
	for setting, value := range map[string]string{"ip_forward": "1", "conf/all/send_redirects": "0", "conf/vpc/send_redirects": "0"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+setting, []byte(value), 0o600); err != nil { // in the test's own namespace
			t.Fatal(err)
		}
	}
	run(t, "nft", gatewayRules)
	var following sync.WaitGroup
	t.Cleanup(following.Wait)
	following.Go(func() {
		applied := ""
		for tick := time.NewTicker(10 * time.Millisecond); t.Context().Err() == nil; <-tick.C {
			commands := formatTranslations(region)
			if commands == applied {
				continue
			}
			if out, err := exec.Command("nft", commands).CombinedOutput(); err != nil {
				t.Errorf("nft %s: %v\n%s", commands, err, out)
				return
			}
			applied = commands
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
