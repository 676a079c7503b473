package hostcheck

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"

	"github.com/buoy-lb/buoy/internal/textfile"
)

var ufwEnabled = regexp.MustCompile(`(?m)^ENABLED="?yes`)

// OpenPortRemedy returns the remedy that opens the members' port at in this machine's firewall, or "" if neither ufw nor
// firewalld is on. It works without root, and therefore cannot tell whether the port is open already.
func OpenPortRemedy(at netip.AddrPort) string { return findFirewallRemedy("", at) }

// findFirewallRemedy is OpenPortRemedy for the files below the directory root.
func findFirewallRemedy(root string, at netip.AddrPort) string {
	if conf, err := textfile.Read(root+"/etc/ufw/ufw.conf", textfile.MaxConfig); err == nil && ufwEnabled.Match(conf) {
		return fmt.Sprintf(`open it in ufw with "sudo ufw allow %d/tcp"`, at.Port())
	}
	if _, err := os.Stat(root + "/run/firewalld"); err == nil {
		return fmt.Sprintf(`open it in firewalld with "sudo firewall-cmd --permanent --add-port=%d/tcp && sudo firewall-cmd --reload"`, at.Port())
	}
	return ""
}
