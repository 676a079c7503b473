package testutil

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// Threads says which threads of this process get a seccomp filter. The processes that they start inherit it.
type Threads uintptr

// The values of Threads.
const (
	// ThisThread is the calling thread, which must be locked, and must never be unlocked.
	ThisThread Threads = 0
	AllThreads Threads = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
)

// InterceptFsync imitates a slow disk: each fsync and fdatasync waits until hold has returned. It installs a seccomp
// filter, which cannot be removed. That needs CAP_SYS_ADMIN, or a thread with PR_SET_NO_NEW_PRIVS.
func InterceptFsync(threads Threads, hold func(caller proc.Process)) error {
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
	flags := uintptr(threads) | unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
		unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	listener, _, errno := unix.Syscall(
		unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter for fsync: %w", errno)
	}
	go answerFsyncs(listener, hold)
	return nil
}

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

// answerFsyncs lets each intercepted call continue after hold. It returns when no thread has the filter any more.
func answerFsyncs(listener uintptr, hold func(proc.Process)) {
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); err == nil && ready[0].Revents&unix.POLLHUP != 0 {
			return
		}
		var request seccompRequest
		_, _, errno := unix.Syscall(
			unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&request)))
		if errors.Is(errno, unix.EINTR) || errors.Is(errno, unix.ENOENT) { // ENOENT: the caller has been interrupted
			continue
		}
		if errno != 0 {
			panic(fmt.Errorf("receive an intercepted fsync: %w", errno))
		}
		go func() {
			hold(proc.Of(int(request.thread)))
			response := seccompResponse{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			// Any other error than EINTR means that the caller has been killed.
			for errno := unix.EINTR; errors.Is(errno, unix.EINTR); {
				_, _, errno = unix.Syscall(
					unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response)))
			}
		}()
	}
}
