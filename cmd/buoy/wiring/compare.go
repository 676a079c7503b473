package wiring

import (
	"net/netip"
	"sync"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
)

// NewComparer returns what compares this balancer with the silent holder of a pair, or nil if this member can never be part of a
// pair. current returns the configuration in use, and process the ID of HAProxy's process or 0.
func NewComparer(current func() *config.Config, process func() int) *outside.Comparer {
	c := current()
	if c.Node.Role == config.RoleWitness || c.Provider.Cloud == nil {
		return nil
	}
	o := outside.CompareOptions{
		Private:  c.Node.Advertise.Addr(),
		Enabled:  func() bool { return current().Pair },
		Site:     func() string { return ListCheckedSites(current())[0] },
		Protocol: (&bindReader{process: process}).findProtocol,
	}
	if HasOutside(c) {
		o.Locate = (&locator{cfg: *c}).findLocation
		o.PublicReplaced = findPublicAddressReader(c.Provider) != nil
	}
	return outside.NewComparer(o)
}

// bindReader looks up in haproxy.cfg what clients speak at a port. It reads the file again after a reload of HAProxy.
type bindReader struct {
	process func() int

	mu      sync.Mutex
	readFor int // the process whose file has been read
	haproxy *haproxycfg.Running
	found   map[netip.AddrPort]outside.Protocol
}

// findProtocol returns the protocol of a frontend in HTTP mode. known is false in TCP mode, and if the file cannot be read, as in
// a container.
func (b *bindReader) findProtocol(at netip.AddrPort) (p outside.Protocol, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if process := b.process(); process != b.readFor && process != 0 {
		b.haproxy, _ = haproxycfg.FindByPID(process) // Without the file, the Comparer tests the port.
		b.readFor, b.found = process, map[netip.AddrPort]outside.Protocol{}
	}
	p, cached := b.found[at]
	if !cached && b.haproxy != nil {
		p.HTTP, p.TLS, p.ProxyHeader = b.haproxy.ServesHTTPAt(at)
		b.found[at] = p
	}
	return p, p.HTTP
}
