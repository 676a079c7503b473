package fsm

import (
	"net/netip"
	"slices"
)

// Outside is what a member knows about the way of clients to the balancers. It holds only facts: JudgeReach draws the
// conclusions. Nobody may change an Outside that has been reported.
type Outside struct {
	// Faults are what this machine's kernel lacks to serve clients.
	Faults []KernelFault `json:"faults,omitempty"`
}

// KernelFault says that a machine lacks a link, a route or an address that the clients of a floating IP need.
type KernelFault struct {
	IP    netip.Addr `json:"ip"`
	Cause string     `json:"cause"`
	// Lasting is set when the fault has lasted for ReturnTime. Without it, the fault has just begun or just ended.
	Lasting bool `json:"lasting,omitempty"`
}

// outside returns what c says about the way of clients. A member that does not answer says nothing, because its report is
// out of date.
func (c Candidate) outside() Outside {
	if !c.watchesOutside() {
		return Outside{}
	}
	return *c.Report.Outside
}

func (c Candidate) watchesOutside() bool {
	return c.Reachable && c.Report != nil && c.Report.Outside != nil
}

// kernelFault returns the fault that concerns ip; the zero one if there is none.
func (o Outside) kernelFault(ip netip.Addr) KernelFault {
	if i := slices.IndexFunc(o.Faults, func(f KernelFault) bool { return f.IP == ip }); i >= 0 {
		return o.Faults[i]
	}
	return KernelFault{}
}
