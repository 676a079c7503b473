package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestListeners: a process's sockets are found, and not those of another program in its control group.
func TestListeners(t *testing.T) {
	testutil.Slow(t)
	enterGroup(t)
	s, err := OpenSockets()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var want []netip.AddrPort
	for _, address := range []string{"127.0.0.1:0", "[::1]:0", "0.0.0.0:0", "[::]:0"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		want = append(want, l.Addr().(*net.TCPAddr).AddrPort())
	}
	want = append(want, netip.AddrPortFrom(netip.IPv4Unspecified(), want[3].Port())) // for both families
	if findExclusiveCgroup(proc.Of(os.Getpid())) == 0 {
		t.Error("only this process is in the control group, but that is not used")
	}
	found, err := s.Listeners(os.Getpid())
	for _, at := range want {
		if err != nil || !slices.Contains(found, at) {
			t.Errorf("%v is not among %v, %v", at, found, err)
		}
	}
	other := exec.Command("sleep", "1h")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Process.Kill(); _ = other.Wait() }()
	if found, err := s.Listeners(other.Process.Pid); len(found) > 0 || err != nil {
		t.Errorf("of sleep, which does not listen: %v, %v", found, err)
	}
	if open, err := s.IsAnyListening(want[:1]); !open || err != nil {
		t.Errorf("nobody listens at %v: %v", want[:1], err)
	}
	if open, err := s.IsAnyListening([]netip.AddrPort{netip.AddrPortFrom(want[0].Addr(), 1)}); open || err != nil {
		t.Errorf("somebody listens at port 1: %v", err)
	}
}

// enterGroup moves this process into a control group of its own, because that of the whole machine has no meaning.
func enterGroup(t *testing.T) {
	t.Helper()
	root := t.TempDir()
	if err := syscall.Mount("cgroup2", root, "cgroup2", 0, ""); err != nil {
		t.Skip(err) // not root
	}
	t.Cleanup(func() { _ = syscall.Unmount(root, syscall.MNT_DETACH) })
	group := fmt.Sprintf("%s/buoy-test-%d", root, os.Getpid())
	join := func(group string) error {
		return os.WriteFile(group+"/cgroup.procs", []byte(strconv.Itoa(os.Getpid())), 0)
	}
	if err := errors.Join(os.Mkdir(group, 0o755), join(group)); err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(join(root), os.Remove(group)); err != nil {
			t.Error(err)
		}
	})
}
