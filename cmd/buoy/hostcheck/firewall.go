package hostcheck

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

var ufwEnabled = regexp.MustCompile(`(?m)^ENABLED="?yes`)

// Firewall is the firewall of this machine, as far as it is known without root. Its rules are not.
type Firewall struct {
	Name      string    // ufw or firewalld; "" if neither is on
	ChangedAt time.Time // when it was switched on, or its rules were last changed
}

// FindFirewall returns the firewall of this machine.
func FindFirewall() Firewall { return findFirewall("") }

// findFirewall is FindFirewall for the files below the directory root.
func findFirewall(root string) Firewall {
	if conf, err := textfile.Read(root+"/etc/ufw/ufw.conf", textfile.MaxConfig); err == nil && ufwEnabled.Match(conf) {
		return Firewall{"ufw", findLastChange(root+"/etc/ufw/ufw.conf", root+"/etc/ufw/user.rules", root+"/etc/ufw/user6.rules")}
	}
	if _, err := os.Stat(root + "/run/firewalld"); err == nil {
		return Firewall{"firewalld", time.Now()} // Only root can see when its rules have changed.
	}
	return Firewall{}
}

// findLastChange returns when the newest of the files was changed.
func findLastChange(paths ...string) (last time.Time) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// AdviseToOpen returns the remedy that opens the members' port. It also names the rules that the clients' ports need, so that the
// operator does not learn of them one after the other. It is empty if no firewall is on.
func (f Firewall) AdviseToOpen(members uint16, clients []uint16) remedy.Advice {
	if f.Name == "" {
		return remedy.Advice{}
	}
	advice := remedy.Advise("open it in %s: %s", f.Name, f.formatCommand(members))
	if len(clients) == 0 {
		return advice
	}
	return advice.Append(". The other balancers must also reach the clients' ports. To open these to everybody: %s", f.formatCommand(clients...))
}

// formatCommand returns the command that opens these ports of TCP.
func (f Firewall) formatCommand(ports ...uint16) remedy.Command {
	list := strings.Fields(strings.Trim(fmt.Sprint(ports), "[]"))
	if f.Name == "ufw" {
		return remedy.Commandf("sudo ufw allow %s/tcp", strings.Join(list, ","))
	}
	return remedy.Commandf("sudo firewall-cmd --permanent --add-port=%s/tcp && sudo firewall-cmd --reload", strings.Join(list, "/tcp --add-port="))
}
