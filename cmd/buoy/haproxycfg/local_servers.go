package haproxycfg

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	// resolveTimeout limits the lookups of all servers' names together. A name without an answer counts as another
	// machine.
	resolveTimeout = time.Second
	// maxLookups is how many of these lookups run at a time. It is high, so that names without an answer do not use up
	// the time of those in /etc/hosts.
	maxLookups = 256
)

// localServer is a server line that names a program on a balancer.
type localServer struct {
	name            string // such as "database/db1"
	at              netip.AddrPort
	isOnThisMachine bool // the address is one of this machine's own, and not a floating IP or another balancer's
}

// serverAddress is the address of a server line, before its host is resolved.
type serverAddress struct {
	name, host string
	port       uint16
}

// findLocalServers returns the servers that use a port of binds on this machine, at a floating IP or on one of the
// other balancers. It leaves out a server that is one of HAProxy's own frontends.
func (r *Running) findLocalServers(h Host, binds []bind, balancers []netip.Addr) []localServer {
	own := []netip.Addr{h.Private}
	prefixes, _ := network.Addresses() // Without them, the private address is still known.
	for _, prefix := range prefixes {
		if !h.isFloating(prefix.Addr()) {
			own = append(own, prefix.Addr())
		}
	}
	ports := slices.Sorted(walkPorts(slices.Values(binds)))
	others := slices.Concat(h.LocalAddrs, balancers)
	found, _ := searchText(r, &r.servers, fmt.Sprint(own, others, ports), func(f *file) (servers []localServer) {
		candidates := f.listServersAt(ports)
		resolved := resolveHosts(candidates)
		for _, candidate := range candidates {
			for _, ip := range resolved[candidate.host] {
				isOwn := ip.IsLoopback() || slices.Contains(own, ip)
				if (isOwn || slices.Contains(others, ip)) && len(f.findBinds(ip, int(candidate.port))) == 0 {
					at := netip.AddrPortFrom(ip, candidate.port)
					servers = append(servers, localServer{oneline.Of(candidate.name), at, isOwn})
				}
			}
		}
		return servers
	})
	return found
}

// listServersAt returns the addresses of the server lines that have one of the sorted ports.
func (f *file) listServersAt(ports []uint16) (found []serverAddress) {
	bindsByBackend := sync.OnceValue(f.indexBindsByBackend)
	for s := range f.readSections() {
		if !s.isBackend() || s.isDisabled || !s.hasServers {
			continue
		}
		for l := range s.readLines() {
			host, port, isRelative := parseServerAddress(os.Expand(l.findServerAddress(), f.lookupVariable))
			if host == "" {
				continue
			}
			add := func(port int) {
				if _, isWanted := slices.BinarySearch(ports, uint16(port)); isWanted {
					found = append(found, serverAddress{s.name + "/" + l.wordAt(1), host, uint16(port)})
				}
			}
			if !isRelative {
				add(port)
				continue
			}
			for _, b := range bindsByBackend()[s.name] {
				add(b.firstPort + port)
			}
		}
	}
	return found
}

// findServerAddress returns the address of a server or server-template line, or "" for any other line.
func (l line) findServerAddress() string {
	switch l.wordAt(0) {
	case "server":
		return l.wordAt(2)
	case "server-template":
		return l.wordAt(3)
	}
	return ""
}

// parseServerAddress splits the address of a server. If isRelative is set, the server gets the port at which the client
// has connected, plus port. host is "" if the address is not for TCP.
func parseServerAddress(address string) (host string, port int, isRelative bool) {
	if otherProtocol.MatchString(address) {
		return "", 0, false
	}
	if _, rest, hasFamily := strings.Cut(address, "@"); hasFamily {
		address = rest
	}
	host, portText := address, ""
	if i := strings.LastIndexByte(address, ':'); i >= 0 && !strings.HasSuffix(address, "]") {
		host, portText = address[:i], address[i+1:]
	}
	port, _ = strconv.Atoi(portText) // Without a port, the offset is 0.
	return strings.Trim(host, "[]*"), port, port <= 0 || strings.HasPrefix(portText, "+")
}

// indexBindsByBackend returns the binds whose clients each backend may get, by the backend's name.
func (f *file) indexBindsByBackend() map[string][]bind {
	byBackend := map[string][]bind{}
	for _, s := range f.sections {
		if len(s.binds) == 0 {
			continue
		}
		names := []string{s.name, s.defaultBackend}
		for l := range s.readLines("use_backend") {
			names = append(names, l.wordAt(1))
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			byBackend[name] = append(byBackend[name], s.binds...)
		}
	}
	return byBackend
}

// resolveHosts returns the IP addresses of the servers' hosts.
func resolveHosts(servers []serverAddress) map[string][]netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	resolved := map[string][]netip.Addr{}
	var names []string
	for _, server := range servers {
		if ip, err := netip.ParseAddr(server.host); err == nil {
			resolved[server.host] = []netip.Addr{ip.Unmap()}
		} else {
			names = append(names, server.host)
		}
	}
	slices.Sort(names)
	var mu sync.Mutex
	var lookups errgroup.Group
	lookups.SetLimit(maxLookups)
	for _, name := range slices.Compact(names) {
		lookups.Go(func() error {
			ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
			mu.Lock()
			defer mu.Unlock()
			for _, ip := range ips {
				resolved[name] = append(resolved[name], ip.Unmap())
			}
			return nil
		})
	}
	_ = lookups.Wait() // No lookup returns an error.
	return resolved
}
