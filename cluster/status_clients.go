package cluster

import (
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// findMissingClients returns the value for view.Address.MissingClients.
func findMissingClients(addr view.Address, state fsm.State) *view.MissingClients {
	expected, holder := state.ExpectedClients[addr.IP], state.Claims[addr.IP].Holder
	if !expected.AreMissing {
		return nil
	}
	traffic := state.Reports[holder].TrafficAt(addr.IP)
	if traffic == "" || addr.Holder != state.Members[holder].Name {
		return &view.MissingClients{} // Nobody looks for clients, so no request could end a warning.
	}
	return &view.MissingClients{
		SeenBy: expected.SeenBy, WasAlerted: expected.AreLongMissing && traffic != fsm.TrafficLongMissing,
	}
}
