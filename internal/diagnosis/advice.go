package diagnosis

import "github.com/buoy-lb/buoy/internal/remedy"

// Commands that several remedies name.
const (
	commandStartBuoy remedy.Command = "sudo systemctl start buoy"
	commandLog       remedy.Command = "sudo journalctl -u buoy"
	commandResume    remedy.Command = "sudo buoy resume"
)

var (
	adviceStartHAProxy   = remedy.Advise("start it there: %s", remedy.Command("sudo systemctl start haproxy"))
	adviceRestartHAProxy = remedy.Advise("restart it there: %s", remedy.Command("sudo systemctl restart haproxy"))
	adviceRunDoctor      = remedy.Advise("find the cause there: %s", remedy.Doctor)
	adviceStartServers   = remedy.Advise("check the servers, and the network between HAProxy and them")
)

var adviceRepairAnyBalancer = remedy.Advise("repair one of the balancers. Find the cause there: %s", remedy.Doctor)

// adviceRepairNetwork is the remedy for a node that is cut off from members that serve.
var adviceRepairNetwork = remedy.Advise("repair the network between the members. To see what fails: %s", remedy.Doctor)

// adviceSeeLog is the remedy for a fault whose cause only the daemon's log shows.
var adviceSeeLog = remedy.Advise("read the log: %s", commandLog)

// adviceOnBlockedAddress is the remedy for a fault that follows an address.
var adviceOnBlockedAddress = remedy.Advise("check whether your provider or a router has blocked the address")
