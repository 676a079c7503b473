package healthcheck

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	haproxyName    = "haproxy"         // of its processes
	haproxyService = "haproxy.service" // that of HAProxy's packages
)

// search finds out whether HAProxy serves although its statistics socket cannot be used: a process lives, and listens
// for clients. It watches that process, which is another one after a reload.
func (h *HAProxy) search(s socketResult) socketResult {
	sockets, err := network.OpenSockets()
	if err != nil {
		s.text += "; " + err.Error()
		return s
	}
	defer sockets.Close()
	open, _ := sockets.Open(h.ports)
	serves := open && h.worker.running() && !stopped(proc.Of(h.worker.pid))
	end, _ := h.worker.end()
	recent := time.Since(h.seen) < socketInterval || time.Since(end) < socketInterval
	if recent && (serves || !open && (h.worker == nil || len(h.ports) > 0)) {
		s.serves = serves
		return s
	}
	h.seen = time.Now()
	for p := range h.candidates() {
		ports, err := sockets.Listeners(p.ID())
		if err == nil && len(ports) == 0 || !h.owns(p, ports) {
			continue
		}
		h.follow(p.ID())
		s.serves = !stopped(p)
		if err == nil {
			h.ports = ports
		} else { // a HAProxy that is stopping closes its sockets, but does not remove their files
			s.serves = s.serves && !errors.Is(s.err, unix.ECONNREFUSED)
			s.text += fmt.Sprintf("; buoy cannot see whether process %d listens", p.ID())
		}
		break
	}
	return s
}

// listeners returns where the process pid listens; none if that is not known.
func listeners(pid int) []netip.AddrPort {
	sockets, err := network.OpenSockets()
	if err != nil {
		return nil
	}
	defer sockets.Close()
	ports, _ := sockets.Listeners(pid)
	return ports
}

// candidates returns the processes that may serve: the one that is watched, and then, because it takes long on a busy
// machine to find them, all of HAProxy's, the latest first. A master is older than its workers.
func (h *HAProxy) candidates() iter.Seq[proc.Process] {
	return func(yield func(proc.Process) bool) {
		if h.worker.running() && h.name == haproxyName && !yield(proc.Of(h.worker.pid)) {
			return
		}
		found := slices.DeleteFunc(proc.All(), func(p proc.Process) bool { return !p.Runs(haproxyName) })
		slices.SortFunc(found, func(a, b proc.Process) int {
			return cmp.Or(cmp.Compare(b.Started(), a.Started()), cmp.Compare(b.ID(), a.ID()))
		})
		slices.Values(found)(yield)
	}
}

// stopped reports whether a signal has suspended the process.
func stopped(p proc.Process) bool { return strings.HasPrefix(p.Status("State"), "T") }

// owns reports whether p, which listens at these ports, is the HAProxy of this check. Others may run on this machine.
func (h *HAProxy) owns(p proc.Process, ports []netip.AddrPort) bool {
	service := haproxyService
	if h.worker != nil {
		service = h.worker.unit
	}
	return service != "" && p.Service() == service ||
		slices.ContainsFunc(ports, func(a netip.AddrPort) bool { return slices.Contains(h.ports, a) }) ||
		configures(p, h.socket)
}

// configures reports whether a file or folder in the command line of p names the statistics socket.
func configures(p proc.Process, socket string) bool {
	for _, arg := range p.List("cmdline")[1:] {
		files, _ := filepath.Glob(arg + "/*.cfg")
		for _, file := range append(files, arg) {
			text, _ := textfile.Read(file, textfile.MaxHAProxy)
			if strings.Contains(string(text), strings.TrimPrefix(socket, "/var")) { // /var/run is a link to /run
				return true
			}
		}
	}
	return false
}
