package fsm

// UsesLayer2 reports whether the member adds the addresses to an interface of its own, and only while it leads.
func (m Member) UsesLayer2() bool { return m.Provider == "layer2" }

// HasLocalProvider reports whether the member's provider is one of buoy's own that can move an address only to the
// machine on which it runs.
func (m Member) HasLocalProvider() bool { return m.UsesLayer2() || m.Provider == "command" }
