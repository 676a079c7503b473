package network

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vishvananda/netlink/nl"

	"github.com/buoy-lb/buoy/internal/proc"
)

// connectedStates are the states of a TCP socket whose handshake is complete, also if the connection has just ended.
const connectedStates = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_FIN_WAIT2 |
	1<<unix.BPF_TCP_TIME_WAIT | 1<<unix.BPF_TCP_CLOSE_WAIT | 1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING

// NeverActive is the Idle of a connection that has ended.
const NeverActive = time.Duration(math.MaxInt64)

// Connection is a TCP connection as this machine sees it.
type Connection struct {
	Local, Remote netip.AddrPort
	// Idle is how long ago the other side has last sent or acknowledged data.
	Idle time.Duration
	// SinceSent is how long ago this machine has last sent data. Only Sockets.Connections knows that.
	SinceSent time.Duration
}

// Connections calls the function each for every connection to one of these local addresses, in the order of the kernel's hash
// table, until each returns false. An entry without an IP address stands for all addresses of this machine.
func (s *Sockets) Connections(local []netip.AddrPort, each func(Connection) bool) error {
	request, err := binary.Append(nil, binary.NativeEndian, bothFamiliesRequest{Extensions: 1 << (diagInfo - 1), States: connectedStates})
	if err != nil {
		return err
	}
	request = append(request, nl.NewRtAttr(diagFilter, compileFilter(local)).Serialize()...)
	wantsMore := true
	err = s.sendListRequest(diagBothFamilies, request, func(answer []byte) bool {
		if wantsMore && len(answer) >= fixedSize {
			wantsMore = each(parseConnection(answer))
		}
		return wantsMore
	})
	if err != nil {
		return fmt.Errorf("ask the kernel for the connections to %v: %w", local, err)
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
	conn := Connection{Local: parseEndpoint(answer[4:], answer[8:]), Remote: parseEndpoint(answer[6:], answer[24:])}
	conn.Idle, conn.SinceSent = parseTimes(answer[fixedSize:])
	return conn
}

// parseTimes finds the structure tcp_info among the attributes of a socket, and returns the times of a Connection.
func parseTimes(attributes []byte) (idle, sinceSent time.Duration) {
	const lastDataSent, lastDataReceived, lastAckReceived = 44, 52, 56 // offsets of milliseconds in tcp_info
	for len(attributes) >= unix.SizeofRtAttr {
		size, kind := int(binary.NativeEndian.Uint16(attributes)), binary.NativeEndian.Uint16(attributes[2:])
		if size < unix.SizeofRtAttr || size > len(attributes) {
			break
		}
		if info := attributes[unix.SizeofRtAttr:size]; kind == diagInfo && len(info) >= lastAckReceived+4 {
			ago := func(at int) time.Duration {
				return time.Duration(binary.NativeEndian.Uint32(info[at:])) * time.Millisecond
			}
			return min(ago(lastDataReceived), max(ago(lastDataSent), ago(lastAckReceived))), ago(lastDataSent)
		}
		attributes = attributes[min((size+3)&^3, len(attributes)):]
	}
	return NeverActive, NeverActive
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
// process pid, until connected returns false. /proc has no times, so an open connection counts as active unless its data is being
// sent again.
func SocketsOf(pid int, connected func(Connection) bool, listening func(netip.AddrPort)) error {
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
			case connectedStates&(1<<state) != 0 && !connected(c):
				return file.Close()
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
	if len(fields) < 7 {
		return Connection{}, 0
	}
	state, _ = strconv.ParseUint(fields[3], 16, 4)
	c = Connection{Local: parseHexAddress(fields[1]), Remote: parseHexAddress(fields[2]), Idle: NeverActive}
	if retransmissions := strings.Trim(fields[6], "0"); state == unix.BPF_TCP_ESTABLISHED && retransmissions == "" {
		c.Idle = 0
	}
	return c, state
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
