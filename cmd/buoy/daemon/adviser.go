package daemon

import (
	"net/netip"
	"os"
	"slices"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// machineAdviser is the survey.Adviser of this machine.
type machineAdviser struct {
	node     *cluster.Node
	port     *peernet.Port
	config   func() *config.Config
	provider assigner.Provider // may be nil
}

// AddFirewall implements survey.Adviser.
func (a machineAdviser) AddFirewall(own *diagnosis.Facts) {
	at, _ := netip.ParseAddrPort(own.Node.Address) // Package config has checked the address.
	firewall := hostcheck.FindFirewall()
	own.OpenPort = firewall.AdviseToOpen(at.Port(), listClientPorts(a.node))
	// Connections outlive a new rule, so only one that was made after the change shows that the port is open.
	own.FirewallIsNew = !a.port.LastReachedAt().After(firewall.ChangedAt)
}

// listClientPorts returns the ports that clients use, or nil on a witness.
func listClientPorts(node *cluster.Node) []uint16 {
	if node.LastStatus().Node.Role == fsm.RoleWitness {
		return nil
	}
	ports, _ := node.Ports()
	return ports
}

// AddRescueCommands implements survey.Adviser.
func (a machineAdviser) AddRescueCommands(own *diagnosis.Facts, isElecting bool) {
	config, shell := os.Getenv("BUOY_CONFIG"), detectShellEnv()
	own.Recovery = adviseRecoveryCommands(os.Args, config, shell)
	if own.Node.Provider == wiring.DigitalOcean {
		own.AssignCommand = shell.asRoot() + formatProgram(os.Args, config) + " assign"
	}
	if segment, isLayer2 := a.provider.(*layer2.Provider); isLayer2 && !isElecting {
		own.AddableIPs = segment.FindAddable()
	}
}

// LacksHolderProgram implements survey.Adviser. A witness does not know the balancers' programs.
func (a machineAdviser) LacksHolderProgram(own *diagnosis.Facts) bool {
	if command := a.config().Provider.Command; command != nil {
		return len(command.Holder) == 0
	}
	return slices.ContainsFunc(own.Members, func(m view.Member) bool { return m.Provider == "command" })
}
