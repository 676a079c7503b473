package network

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// connectedStates are the states of a TCP socket whose handshake is complete, also if the connection has just ended.
const connectedStates = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_FIN_WAIT2 |
	1<<unix.BPF_TCP_TIME_WAIT | 1<<unix.BPF_TCP_CLOSE_WAIT | 1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING

// Connection is a TCP connection as this machine sees it.
type Connection struct{ Local, Remote netip.AddrPort }

// Connections calls the function each for every connection at this local port, in IPv4 and IPv6.
func (s *Sockets) Connections(port uint16, each func(Connection)) error {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := diagRequest{Family: family, States: connectedStates}
		binary.BigEndian.PutUint16(r.ID.LocalPort[:], port)
		if err := s.querySockets(r, unix.NLM_F_DUMP, func(answer []byte) {
			if len(answer) >= fixedSize {
				each(parseConnection(answer))
			}
		}); err != nil {
			return fmt.Errorf("ask the kernel for the connections at port %d: %w", port, err)
		}
	}
	return nil
}

// parseConnection reads the diagID in the kernel's answer. There may be very many answers, so it does without reflection.
func parseConnection(answer []byte) Connection {
	size := 16
	if answer[0] == unix.AF_INET {
		size = 4
	}
	parseEndpoint := func(port, address []byte) netip.AddrPort {
		ip, _ := netip.AddrFromSlice(address[:size])
		return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(port))
	}
	return Connection{Local: parseEndpoint(answer[4:], answer[8:]), Remote: parseEndpoint(answer[6:], answer[24:])}
}

// SharesNetwork reports whether the process pid is in the network namespace of this process. The files in /proc/PID/net
// belong to the namespace, and each user may look at them.
func SharesNetwork(pid int) (bool, error) {
	theirs, err := os.Stat(string(proc.Of(pid)) + "/net/tcp")
	if err != nil {
		return false, err
	}
	ours, err := os.Stat("/proc/self/net/tcp")
	return err == nil && os.SameFile(theirs, ours), err
}

// SocketsOf calls connected for each connection, and listening for each listening socket, in the network namespace of the
// process pid.
func SocketsOf(pid int, connected func(Connection), listening func(netip.AddrPort)) error {
	for _, table := range []string{"tcp", "tcp6"} {
		file, err := os.Open(string(proc.Of(pid)) + "/net/" + table)
		if table == "tcp6" && os.IsNotExist(err) { // a kernel without IPv6
			break
		}
		if err != nil {
			return err
		}
		lines := bufio.NewScanner(file)
		for lines.Scan() {
			c, state := parseSocketLine(lines.Text())
			switch {
			case state == unix.BPF_TCP_LISTEN:
				listening(c.Local)
			case connectedStates&(1<<state) != 0:
				connected(c)
			}
		}
		file.Close()
		if err := lines.Err(); err != nil {
			return err
		}
	}
	return nil
}

// parseSocketLine reads a line of /proc/net/tcp, such as "0: 0100007F:0050 0100007F:D2F4 01 …". The state is 0 for the heading.
func parseSocketLine(line string) (c Connection, state uint64) {
	fields := strings.Fields(line)
	if len(fields) < 4 {
		return Connection{}, 0
	}
	state, _ = strconv.ParseUint(fields[3], 16, 4)
	return Connection{parseHexAddress(fields[1]), parseHexAddress(fields[2])}, state
}

// parseHexAddress reads an address and a port. The kernel prints the address as numbers of four bytes in its own byte order.
func parseHexAddress(text string) netip.AddrPort {
	host, portText, _ := strings.Cut(text, ":")
	raw, _ := hex.DecodeString(host) // What cannot be read gives an invalid address.
	for i := 0; i+4 <= len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	ip, _ := netip.AddrFromSlice(raw)
	port, _ := strconv.ParseUint(portText, 16, 16)
	return netip.AddrPortFrom(ip.Unmap(), uint16(port))
}
