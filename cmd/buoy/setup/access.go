package setup

import (
	"errors"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
)

// canDaemonOpen reports whether the daemon's user may open a stats socket.
func canDaemonOpen(path string) bool { return canDaemonAccess(path, unix.W_OK) }

// canDaemonRead reports whether the daemon's user may read a file.
func canDaemonRead(path string) bool { return canDaemonAccess(path, unix.R_OK) }

func canDaemonAccess(path string, mode uint32) bool {
	user, err := doctor.Credential(daemonUser)
	return err == nil && checkAccessAs(user, path, mode) == nil
}

// checkAccessAs returns the result of access(2) for another user. Only root may call it.
//
// The kernel judges by the real IDs and the groups of the calling thread, so one thread takes on those of user for a moment.
// That covers ACLs and the directories on the way too. test(1) is not a substitute: that of uutils ignores supplementary groups.
func checkAccessAs(user *syscall.Credential, path string, mode uint32) error {
	ownUID, ownGID := os.Getuid(), os.Getgid()
	ownGroups, err := os.Getgroups()
	if err != nil {
		return err
	}
	groups := make([]int, len(user.Groups))
	for i, id := range user.Groups {
		groups[i] = int(id)
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := setThreadIDs(int(user.Uid), int(user.Gid), groups)
		if err == nil {
			err = unix.Access(path, mode)
		}
		// If the thread does not get its IDs back, it stays locked, and Go runs nothing else on it.
		if setThreadIDs(ownUID, ownGID, ownGroups) == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

// setThreadIDs sets the real IDs and the groups of the calling thread. The effective IDs stay, so root can undo the change.
// The functions of package syscall would change all threads.
func setThreadIDs(uid, gid int, groups []int) error {
	setReal := func(call uintptr, id int) error {
		const unchanged = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(call, uintptr(id), unchanged, unchanged); errno != 0 {
			return errno
		}
		return nil
	}
	return errors.Join(unix.Setgroups(groups), setReal(unix.SYS_SETRESGID, gid), setReal(unix.SYS_SETRESUID, uid))
}
