package layer2

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
)

// answerListeners lets the probes that run at the same time share a socket. With a socket for each probe, the kernel
// would copy each frame for each address, and each close would block a thread for some milliseconds.
type answerListeners struct {
	mu   sync.Mutex
	open map[listenerKey]*answerListener
}

// listenerKey names an interface, by its index, and an address family.
type listenerKey struct {
	index int
	is6   bool
}

// answerListener reads one socket for as long as a probe waits for an answer.
type answerListener struct {
	conn *os.File
	done chan struct{} // closed when reading has ended
	err  error         // why it has ended

	waiting map[netip.Addr][]*expectedAnswer // guarded by answerListeners.mu
}

// expectedAnswer is the wait of one probe for the MAC address of another machine that has an IP address.
type expectedAnswer struct {
	*answerListener
	ownMAC net.HardwareAddr
	from   chan net.HardwareAddr // has room for the first answer
}

// expect begins to listen for an answer about ip on the interface with this index. The caller must call stop.
func (ls *answerListeners) expect(
	index int, ownMAC net.HardwareAddr, ip netip.Addr,
) (answer *expectedAnswer, stop func(), err error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	key := listenerKey{index, ip.Is6()}
	listener := ls.open[key]
	if listener == nil {
		conn, err := listenForAnswers(index, ip)
		if err != nil {
			return nil, nil, err
		}
		listener = &answerListener{conn: conn, done: make(chan struct{}), waiting: map[netip.Addr][]*expectedAnswer{}}
		if ls.open == nil {
			ls.open = map[listenerKey]*answerListener{}
		}
		ls.open[key] = listener
		go ls.read(key, listener) // It ends with the last stop.
	}
	answer = &expectedAnswer{listener, ownMAC, make(chan net.HardwareAddr, 1)}
	listener.waiting[ip] = append(listener.waiting[ip], answer)
	stop = func() {
		if isLast := ls.forget(key, ip, answer); isLast {
			_ = listener.conn.Close()
			<-listener.done
		}
	}
	return answer, stop, nil
}

// forget ends the wait for answer, and reports whether its listener has no other probe.
func (ls *answerListeners) forget(key listenerKey, ip netip.Addr, answer *expectedAnswer) (isLast bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	waiting := answer.waiting
	// The reader may still use the old slice.
	isOver := func(each *expectedAnswer) bool { return each == answer }
	waiting[ip] = slices.DeleteFunc(slices.Clone(waiting[ip]), isOver)
	if len(waiting[ip]) == 0 {
		delete(waiting, ip)
	}
	if len(waiting) == 0 && ls.open[key] == answer.answerListener {
		delete(ls.open, key)
	}
	return len(waiting) == 0
}

// read passes each answer to the probes that wait for it, until the socket is closed or fails.
func (ls *answerListeners) read(key listenerKey, listener *answerListener) {
	defer close(listener.done)
	var recent recentLook[cards] // A burst of answers shares one list.
	isOwn := func(mac net.HardwareAddr) bool { return recent.get(probeTimeout, listOwnCards).have(mac) }
	for frame := make([]byte, maxFrame); ; {
		n, err := listener.conn.Read(frame)
		ip, from, isAnswer := parseAnswer(frame[:n])
		ls.mu.Lock()
		waiting := listener.waiting[ip]
		if err != nil && ls.open[key] == listener {
			delete(ls.open, key) // Later probes open a new socket.
		}
		ls.mu.Unlock()
		if err != nil {
			listener.err = err
			return
		}
		for _, answer := range waiting {
			if isAnswer && len(answer.from) == 0 && !bytes.Equal(from, answer.ownMAC) && !isOwn(from) {
				answer.from <- slices.Clone(from)
			}
		}
	}
}

// cards are the network cards of a machine.
type cards []net.Interface

// listOwnCards returns the cards of this machine. After an error it returns none, so that each MAC address counts as
// another machine's.
func listOwnCards() cards {
	all, _ := net.Interfaces()
	return all
}

// have reports whether mac belongs to one of the cards. By default, Linux answers for an address on each card. VRRP's
// virtual MAC addresses do not count, because all routers of a group have the same.
func (all cards) have(mac net.HardwareAddr) bool {
	isVirtual := bytes.HasPrefix(mac, []byte{0x00, 0x00, 0x5e})
	hasMAC := func(card net.Interface) bool { return bytes.Equal(card.HardwareAddr, mac) }
	return !isVirtual && slices.ContainsFunc(all, hasMAC)
}
