package layer2

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/testutil"
)

// subscribeToAddresses listens for changes of addresses, as keepalived or NetworkManager do. read returns the kernel's
// notices that are waiting.
func subscribeToAddresses(t *testing.T) (read func() [][]byte) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	must(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	const groups = unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR
	must(t, unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}))
	return func() (notices [][]byte) {
		for {
			buffer := make([]byte, 4096)
			n, _, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT)
			if err != nil {
				return notices
			}
			notices = append(notices, buffer[:n])
		}
	}
}

// TestOtherProgramsGetWholeNotices: a socket filter that cuts a notice cuts it for earlier subscribers too.
func TestOtherProgramsGetWholeNotices(t *testing.T) {
	lb1 := newSegment(t, "lb1")[0]
	read := subscribeToAddresses(t)
	newProvider(t, Options{})
	lb1.flush(t)
	notices := read()
	if len(notices) == 0 {
		t.Fatal("there is no notice")
	}
	for _, notice := range notices {
		if length := int(binary.NativeEndian.Uint32(notice)); length != len(notice) {
			t.Errorf("a notice has %d of %d bytes", len(notice), length)
		}
	}
}

// TestStallBringsBackAtMostOneAddress: the keeper that has passed its check cannot know of the stall before its write.
func TestStallBringsBackAtMostOneAddress(t *testing.T) {
	testutil.Slow(t)
	lb1, ips := newSegment(t, "lb1")[0], listFollowing("198.18.0.0")[:8]
	p := newProvider(t, Options{IPs: ips})
	for _, ip := range ips {
		claim(t, p, ip, 1)
	}
	p.links.main().found.mu.Lock() // Each renewal looks at the interface between its check and its write.
	testutil.Eventually(t, "all addresses expire", func() bool {
		return len(slices.DeleteFunc(lb1.listEntries(t), isForeign)) == 0
	})
	read := subscribeToAddresses(t)
	p.links.main().found.mu.Unlock()
	testutil.Eventually(t, "all are given up", func() bool {
		return !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return p.findKeeper(ip) != nil })
	})
	added := slices.DeleteFunc(read(), func(notice []byte) bool {
		isAdded := binary.NativeEndian.Uint16(notice[4:]) == unix.RTM_NEWADDR
		return !isAdded || notice[unix.NLMSG_HDRLEN] != unix.AF_INET
	})
	if len(added) > 1 {
		t.Errorf("%d addresses were added again", len(added))
	}
}

// TestLossAfterTheSharedList: a flush is still going on when the first keeper notices it.
func TestLossAfterTheSharedList(t *testing.T) {
	lb1, ips := newSegment(t, "lb1")[0], listFollowing("198.18.0.0")
	l, index := newProvider(t, Options{IPs: ips}).links.main(), lb1.link(t).Attrs().Index
	for _, ip := range ips[:2] {
		must(t, l.addAddress(index, ip, onInterface))
	}
	for _, ip := range ips[:2] {
		lb1.del(t, ip)
		if !l.hasLostAddress(index, ip) {
			t.Errorf("%s is removed, but does not count as lost", ip)
		}
	}
}
