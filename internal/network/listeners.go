package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// The kernel's answer about a socket has a part of fixed size, and then attributes. The numbers are from linux/inet_diag.h.
const (
	attributeV6Only = 11
	attributeCgroup = 21
	fixedSize       = 72
)

// maxOpenFiles is how many open files of a process are read. That suffices, because a program opens its listening sockets
// first.
const maxOpenFiles = 4096

// cgroupPattern matches the control group of version 2 in /proc/PID/cgroup, unless it is the root group.
var cgroupPattern = regexp.MustCompile(`(?m)^0::(/.+)$`)

// listener is a listening socket.
type listener struct {
	at        netip.AddrPort
	dualStack bool // it listens for IPv4 too
	device    int  // the index of the device that it is bound to, or 0
	waiting   int  // how many connections wait to be accepted
	// The socket can be traced to a process by its control group, which is 0 if it is not known, and by its inode.
	cgroup uint64
	inode  uint32
}

// Listeners returns the addresses at which the process pid listens for TCP. A dual-stack socket yields an address for each
// family. Listeners finds the sockets by the process's control group. If other programs are in that group, it uses the
// process's open files, which only root and the same user may see.
func (s *Sockets) Listeners(pid int) ([]netip.AddrPort, error) {
	p := proc.Of(pid)
	if group := findExclusiveCgroup(p); group != 0 {
		return s.findListeners(func(l listener) bool { return l.cgroup == group })
	}
	files, err := readSocketInodes(p)
	if err != nil {
		return nil, fmt.Errorf("find out where process %d listens: %w", pid, err)
	}
	return s.findListeners(func(l listener) bool { return files[l.inode] })
}

// ListenersAtPort returns the addresses at which any program listens at this TCP port, in the form of Listeners.
func (s *Sockets) ListenersAtPort(port uint16) ([]netip.AddrPort, error) {
	return s.findListeners(func(l listener) bool { return l.at.Port() == port })
}

// AllListeners returns the addresses at which any program listens for TCP, in the form of Listeners.
func (s *Sockets) AllListeners() ([]netip.AddrPort, error) {
	return s.findListeners(func(listener) bool { return true })
}

// IsAnyListening reports whether a program listens at one of these addresses, which Listeners has returned.
func (s *Sockets) IsAnyListening(addresses []netip.AddrPort) (bool, error) {
	all, err := s.AllListeners()
	return slices.ContainsFunc(addresses, func(a netip.AddrPort) bool { return slices.Contains(all, a) }), err
}

// findExclusiveCgroup returns the ID of the control group of p. It returns 0 if other programs are in the group too, or if
// control groups of version 2 are missing.
func findExclusiveCgroup(p proc.Process) uint64 {
	path := cgroupPattern.FindStringSubmatch(p.Read("cgroup"))
	if path == nil {
		return 0
	}
	// The second path is used where control groups of version 1 are mounted too.
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var fs unix.Statfs_t
		var group unix.Stat_t
		if unix.Statfs(root, &fs) == nil && fs.Type == unix.CGROUP2_SUPER_MAGIC && unix.Stat(root+path[1], &group) == nil {
			if isOnlyProgramInCgroup(p.Name(), root+path[1]) {
				return group.Ino
			}
		}
	}
	return 0
}

// isOnlyProgramInCgroup reports whether each process of the control group has this name, or has a parent with this name.
func isOnlyProgramInCgroup(name, group string) bool {
	members, err := os.ReadFile(group + "/cgroup.procs")
	return err == nil && !slices.ContainsFunc(strings.Fields(string(members)), func(id string) bool {
		p := proc.Process("/proc/" + id)
		return p.Name() != name && p.Parent().Name() != name
	})
}

// readSocketInodes returns the inodes of the sockets that the process has open.
func readSocketInodes(p proc.Process) (map[uint32]bool, error) {
	dir, err := os.Open(string(p) + "/fd")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(maxOpenFiles)
	found := map[uint32]bool{}
	for _, name := range names {
		link, err := os.Readlink(dir.Name() + "/" + name)
		if errors.Is(err, os.ErrPermission) {
			return nil, err
		}
		var inode uint32
		if _, err := fmt.Sscanf(link, "socket:[%d]", &inode); err == nil {
			found[inode] = true
		}
	}
	return found, err
}

// findListeners returns the addresses of the listening sockets that match.
func (s *Sockets) findListeners(match func(listener) bool) (found []netip.AddrPort, err error) {
	err = s.listListeners(0, func(l listener) {
		if !match(l) {
			return
		}
		found = append(found, l.at)
		if l.dualStack {
			found = append(found, netip.AddrPortFrom(netip.IPv4Unspecified(), l.at.Port()))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("ask the kernel where programs listen: %w", err)
	}
	return found, nil
}

// listListeners calls the function each for every socket that listens at this port, or at any port if it is 0.
func (s *Sockets) listListeners(port uint16, each func(listener)) error {
	if port == 0 {
		return s.listListenersAt(nil, each)
	}
	return s.listListenersAt([]uint16{port}, each)
}

// listListenersAt calls the function each for every socket that listens at one of these ports, or at any port if there
// are none.
func (s *Sockets) listListenersAt(ports []uint16, each func(listener)) error {
	var local []netip.AddrPort
	for _, port := range ports {
		local = append(local, netip.AddrPortFrom(netip.Addr{}, port))
	}
	var filter []byte
	if len(local) > 0 {
		filter = nl.NewRtAttr(diagFilter, compileFilter(local)).Serialize()
	}
	use := func(answer []byte) { each(parseListener(answer)) }
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		if err := s.querySockets(diagRequest{Family: family}, filter, unix.NLM_F_DUMP, use); err != nil {
			return err
		}
	}
	return nil
}

// parseListener reads the kernel's answer about a listening socket. It returns the zero value if the answer is too short.
func parseListener(answer []byte) listener {
	if len(answer) < fixedSize {
		return listener{}
	}
	socket := parseAnswer(answer)
	ip := netip.AddrFrom16(socket.ID.Local)
	if answer[0] == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(socket.ID.Local[:4]))
	}
	l := listener{
		at:        netip.AddrPortFrom(ip, binary.BigEndian.Uint16(socket.ID.LocalPort[:])),
		dualStack: ip == netip.IPv6Unspecified(),
		device:    int(socket.ID.Device),
		waiting:   int(socket.Waiting),
		inode:     socket.Inode,
	}
	attributes, _ := nl.ParseRouteAttr(answer[fixedSize:]) // Attributes that cannot be parsed count as missing.
	for _, a := range attributes {
		switch {
		case a.Attr.Type == attributeCgroup && len(a.Value) >= 8:
			l.cgroup = binary.NativeEndian.Uint64(a.Value)
		case a.Attr.Type == attributeV6Only && len(a.Value) > 0 && a.Value[0] != 0:
			l.dualStack = false
		}
	}
	return l
}
