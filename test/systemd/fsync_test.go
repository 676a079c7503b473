//go:build machines

package systemd

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// The machines have their disks in memory. To imitate a slow disk, this process installs a seccomp filter, which the machines and
// the commands on them inherit. The kernel then asks this process before each fsync and fdatasync, and the answer comes late. Unlike
// a tracer, that slows down nothing else, needs no change of buoy's unit, and can begin and end while the daemon runs.

// fsyncDelays maps the name of a machine to the time.Duration that each fsync of buoy takes there.
var fsyncDelays sync.Map

// newSceneWithSlowDisks returns a scene whose machines support setFsyncDelay. Their disks are fast at first.
func newSceneWithSlowDisks(t *testing.T) *scene {
	t.Helper()
	s := newScene(t)
	if err := interceptFsync(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fsyncDelays.Clear)
	return s
}

// setFsyncDelay makes each fsync of buoy's daemon and commands on m take this long, even if buoy is not installed yet, and after a
// reboot too. 0 makes the disk fast again.
func (m *machine) setFsyncDelay(delay time.Duration) {
	m.t.Helper()
	if delay > 0 && proc.Of(m.systemd.PID()).Status("Seccomp") == "0" {
		m.t.Fatal("only the machines of newSceneWithSlowDisks can have slow disks")
	}
	fsyncDelays.Store(m.name, delay)
}

// setFsyncDelay sets the delay on all machines.
func (s *scene) setFsyncDelay(delay time.Duration) {
	s.t.Helper()
	for _, m := range s.machines {
		m.setFsyncDelay(delay)
	}
}

// interceptFsync installs the filter on all threads. A filter cannot be removed, so it is served until this process ends.
var interceptFsync = sync.OnceValue(func() error {
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: jumpIfEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// With WAIT_KILLABLE_RECV, only a fatal signal ends the wait, as with a real disk. It needs Linux 5.19.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
		unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH | unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter for fsync: %w", errno)
	}
	go answerFsyncs(listener)
	return nil
})

// seccompRequest and seccompResponse are seccomp_notif and seccomp_notif_resp of seccomp_unotify(2).
type (
	seccompRequest struct {
		id     uint64
		thread uint32
		_      [68]byte
	}
	seccompResponse struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// answerFsyncs lets each intercepted call continue after its delay.
func answerFsyncs(listener uintptr) {
	for {
		var request seccompRequest
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&request)))
		if errors.Is(errno, unix.EINTR) || errors.Is(errno, unix.ENOENT) { // ENOENT: the caller has been interrupted
			continue
		}
		if errno != 0 {
			panic(fmt.Errorf("receive an intercepted fsync: %w", errno))
		}
		time.AfterFunc(findFsyncDelay(proc.Of(int(request.thread))), func() {
			response := seccompResponse{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			for errno := unix.EINTR; errors.Is(errno, unix.EINTR); { // Any other error means that the caller has been killed.
				_, _, errno = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response)))
			}
		})
	}
}

// findFsyncDelay returns how long an fsync of this thread takes. Other programs than buoy are not delayed: dpkg would take minutes.
func findFsyncDelay(thread proc.Process) time.Duration {
	if thread.Name() != "buoy" {
		return 0
	}
	stored, _ := fsyncDelays.Load(strings.TrimSpace(thread.Read("root/etc/hostname")))
	delay, _ := stored.(time.Duration)
	return delay
}
