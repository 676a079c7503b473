package daemon

import (
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// setGuard gives the node a guard. The previous release has no Config.Guard, so previous_test.go of package walk
// replaces this file for it.
func setGuard(cfg *cluster.Config, guard host.Guard) { cfg.Guard = guard }

// setManual lets the node handle the addresses that were added by hand, if its provider knows them.
func setManual(cfg *cluster.Config, m host.Machine) {
	cfg.Manual, _ = m.Provider.(cluster.ManualAddresses)
}

// setInterfaces tells the node about its interfaces, if it has several.
func setInterfaces(cfg *cluster.Config, m host.Machine) {
	cfg.Interfaces, cfg.Outside.HasCarrier = m.Interfaces, m.Outside.HasCarrier
}
