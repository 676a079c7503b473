package wiring

import (
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
)

// NewComparer returns what sends requests to this balancer and to the holder of a pair, or nil on a witness.
// current returns the configuration in use.
func NewComparer(current func() *config.Config, haproxy *HAProxySites) *outside.Comparer {
	c := current()
	if c.Node.Role == config.RoleWitness {
		return nil
	}
	o := outside.CompareOptions{
		Private:  c.Node.Advertise.Addr(),
		Loopback: []netip.Addr{haproxycfg.TLSTestAddr, haproxycfg.SelfTestAddr},
		Enabled:  func() bool { return current().Pair && c.Provider.Cloud != nil },
		Protocol: haproxy.findProtocol,
		Sites: func() ([]string, bool) {
			if named := ListCheckedSites(current()); named[0] != "" {
				return named, true
			}
			return haproxy.listSites(), false
		},
	}
	if HasOutside(c) {
		o.Locate = (&locator{cfg: *c}).findLocation
		o.PublicReplaced = findPublicAddressReader(c.Provider) != nil
	}
	return outside.NewComparer(o)
}

// maxSiteNames is the largest number of names that the Comparer tries.
const maxSiteNames = 8

// HAProxySites tells the Comparer what clients speak at a port, and which sites haproxy.cfg names. The failover of a
// pair asks that, so it never waits for the file: until Update has ended, the answers are about the previous process.
// The zero value knows nothing. Only one goroutine may call Update.
type HAProxySites struct {
	current atomic.Pointer[processSites]
}

// processSites is the configuration of one process of HAProxy.
type processSites struct {
	process int
	haproxy *haproxycfg.Running
	names   []string
}

// Update records the configuration of the HAProxy with this process ID. haproxy is nil if its file cannot be read. A
// process keeps its first configuration, because a change of haproxy.cfg has no effect until the next reload.
func (s *HAProxySites) Update(process int, haproxy *haproxycfg.Running) {
	if last := s.current.Load(); last != nil && last.process == process {
		return
	}
	if haproxy == nil {
		s.current.Store(nil) // Without the file, the Comparer tests the port.
		return
	}
	next := &processSites{process: process, haproxy: haproxy}
	for _, name := range haproxy.ListFirstSiteNames(maxSiteNames) {
		next.names = append(next.names, strings.Replace(name, "*", "www", 1))
	}
	s.current.Store(next)
}

// listSites returns the likely names of sites.
func (s *HAProxySites) listSites() []string {
	if sites := s.current.Load(); sites != nil {
		return sites.names
	}
	return nil
}

// findProtocol returns the protocol of a frontend in HTTP mode. known is false in TCP mode, and if the file cannot be read, as in
// a container.
func (s *HAProxySites) findProtocol(at netip.AddrPort) (p outside.Protocol, known bool) {
	if sites := s.current.Load(); sites != nil {
		p.HTTP, p.TLS, p.ProxyHeader = sites.haproxy.ServesHTTPAt(at)
	}
	return p, p.HTTP
}
