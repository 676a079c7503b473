package public

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/test/haproxyfile"
	"github.com/buoy-lb/buoy/test/lab"
)

const (
	// MoveTime is how long the cloud takes to move an address.
	MoveTime = time.Second
	// clientPort is not the port of the health check. The site speaks plain HTTP there too.
	clientPort = 443
)

// Setup is what a site has, besides three balancers of equal priority.
type Setup struct {
	Pair      bool // there are only two balancers, which buoy makes a pair
	Redirects bool // port 80 only redirects
	Preferred bool // lb1 has a higher priority
	Witness   bool // the third machine only votes, and has no public interface
	// AnchorOnly: HAProxy does not listen at the machine's own public address.
	AnchorOnly bool
	IPv6       bool // there is a second floating IP, which the client uses
	Command    bool // a program moves the address: provider command
	Container  bool // HAProxy has a network and process IDs of its own, as in Docker
	Proxy      bool // the API is reached through a proxy on the private network
	Bridge     bool // buoy bridge runs
	Older      int  // the number of the machine that runs the last release
	Size       Size
	// TwoZones: the API has a name with two addresses, of which one can fail.
	TwoZones bool

	// Without these, five new clients come each second, and one more keeps its connection busy.
	NoClients       bool
	VisitorGap      time.Duration // the only clients come so rarely
	OpenConnections bool          // the only clients are a CDN, which opens its connections at the start

	// These change haproxy.cfg. Rules go into the frontend, and Sections to the end. Servers replace the backend's only line, and
	// have %[1]s for the server's address.
	Rules, Servers, Sections string
	MaxConnections           int
	Route                    string // replaces the default backend
	OnlyByName               bool   // there is no default backend
	Agent                    bool   // a SPOE agent on each balancer sees each request
	Lua                      bool   // the paths /block and /work run luaScript
	StatsFile                bool   // a reload keeps the counters, which needs HAProxy 3
}

// Size makes a site larger than usual. A field that is 0 changes nothing.
type Size struct {
	Machines   int // 9 at most
	IPv4, IPv6 int // floating IPs, which are spread if there are several of one family
	OnSegment  int // floating IPs on an own network; all but the first are from benchmarkNetwork
	Ports      int
}

// benchmarkNetwork is reserved for benchmarks (RFC 2544).
var benchmarkNetwork = netip.MustParsePrefix("198.18.0.0/15")

// options returns the options of the world for this setup, without its programs.
func (s Setup) options(network lab.Network) lab.Options {
	o := lab.Options{
		Public: network, Light: true, Preassigned: true, LenientMonitor: true,
		Timing: lab.SetupTiming, Verify: lab.DefaultVerify, Assign: MoveTime,
		Balancers: cmp.Or(s.Size.Machines, 3), Priorities: slices.Repeat([]int{100}, 9),
		FloatingIPs: s.addresses(), Spread: s.Size.IPv4 > 1, Ports: s.ports(), BuoyConfig: "bridge: {client_address: lost}",
		Pair: s.Pair, Witness: s.Witness, Command: s.Command, Container: s.Container, Proxy: s.Proxy, TwoZones: s.TwoZones,
	}
	if s.Pair || s.Witness {
		o.Balancers = 2
	}
	if s.Pair {
		o.Assign = pairMoveTime
	}
	if s.Preferred {
		o.Priorities[0] = 110
	}
	return o
}

// addresses returns the floating IPs.
func (s Setup) addresses() (all []netip.Addr) {
	add := func(ip netip.Addr, n int) {
		for ; n > 0; n, ip = n-1, ip.Next() {
			all = append(all, ip)
		}
	}
	add(lab.FloatingIP, max(s.Size.IPv4, 1))
	add(benchmarkNetwork.Addr().Next(), s.Size.OnSegment-1)
	if s.IPv6 {
		add(lab.FloatingIPv6, max(s.Size.IPv6, 1))
	}
	return all
}

// ports returns the ports that clients use.
func (s Setup) ports() []int {
	ports := []int{80, clientPort}
	for port := 8000; len(ports) < s.Size.Ports; port++ {
		ports = append(ports, port)
	}
	return ports[:cmp.Or(s.Size.Ports, 2)]
}

// editHAProxy adds to a balancer's haproxy.cfg what the setup asks for, and writes the files that it names.
func (s Setup) editHAProxy(b *lab.Balancer, f *haproxyfile.File) (err error) {
	write := func(name, text string) string {
		err = errors.Join(err, os.WriteFile(b.Path(name), []byte(text), 0o644))
		return b.Path(name)
	}
	f.MaxConnections, f.IdleTimeout = cmp.Or(s.MaxConnections, 500), 10*time.Minute
	f.Global = append(f.Global, "no strict-limits")
	f.Binds = s.binds(b)
	f.Rules = append(f.Rules, "backlog 16") // a short queue, which a flood can fill
	if s.Servers != "" {
		f.Backend = []string{fmt.Sprintf(s.Servers, lab.Backend)}
	}
	if s.Redirects {
		f.Rules = append(f.Rules, "http-request redirect scheme https if { dst_port 80 }")
	}
	if s.Agent {
		f.Rules = append(f.Rules, "filter spoe engine agent config "+write("agent.conf", agentConfig))
		f.Sections = append(f.Sections, "backend agents\n  mode tcp\n  timeout server 1m\n  server agent "+agentAddress+" check inter 1s")
	}
	if s.Lua {
		f.Global = append(f.Global, "lua-load "+write("actions.lua", luaScript), "insecure-fork-wanted")
		f.Rules = append(f.Rules, "http-request lua.block if { path /block }", "http-request lua.work if { path /work }")
	}
	if s.StatsFile {
		f.Global, f.Rules = append(f.Global, "stats-file "+write("counters", "")), append(f.Rules, "guid www")
		f.Backend[0] += " guid app1\n  guid app"
	}
	f.Route = s.Route
	if s.OnlyByName {
		f.Route = "use_backend app if { hdr(host) -i " + lab.SiteName + " }"
	}
	f.Rules, f.Sections = append(f.Rules, s.Rules), append(f.Sections, s.Sections)
	return err
}

// binds returns where a balancer's HAProxy listens.
func (s Setup) binds(b *lab.Balancer) (binds []string) {
	if s.AnchorOnly {
		return []string{fmt.Sprintf("%[1]s:80,%[1]s:443,%[2]s:80,%[2]s:443,127.0.0.1:80", b.Arrival(), b.Private)}
	}
	for _, port := range s.ports() {
		binds = append(binds, fmt.Sprintf(":::%d v4v6", port))
	}
	return binds
}
