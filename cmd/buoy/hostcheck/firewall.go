package hostcheck

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"

	"github.com/buoy-lb/buoy/internal/textfile"
)

var ufwEnabled = regexp.MustCompile(`(?m)^ENABLED="?yes`)

// OpenPortRemedy returns the remedy that lets the other members through the firewall of this machine to its members' port at. It
// returns "" if neither ufw nor firewalld is on. It needs no root, and so it cannot tell whether the port is open already.
func OpenPortRemedy(at netip.AddrPort) string { return openPort("", at) }

// openPort is OpenPortRemedy for the files below root.
func openPort(root string, at netip.AddrPort) string {
	if conf, err := textfile.Read(root+"/etc/ufw/ufw.conf", textfile.MaxConfig); err == nil && ufwEnabled.Match(conf) {
		return fmt.Sprintf(`open it in ufw with "sudo ufw allow %d/tcp"`, at.Port())
	}
	if _, err := os.Stat(root + "/run/firewalld"); err == nil {
		return fmt.Sprintf(`open it in firewalld with "sudo firewall-cmd --permanent --add-port=%d/tcp && sudo firewall-cmd --reload"`, at.Port())
	}
	return ""
}
