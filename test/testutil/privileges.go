package testutil

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Privilege is the set of capabilities that root needs for one purpose, by name. In a container, root lacks some or all of them.
type Privilege map[string]int

// The privileges that tests need.
var (
	// GiveFilesAway is for giving a file to another user, and still reading and changing it.
	GiveFilesAway = Privilege{"CAP_CHOWN": unix.CAP_CHOWN, "CAP_DAC_OVERRIDE": unix.CAP_DAC_OVERRIDE, "CAP_FOWNER": unix.CAP_FOWNER}
	// SwitchUsers is for running a process as another user, and ending it.
	SwitchUsers = Privilege{"CAP_SETUID": unix.CAP_SETUID, "CAP_SETGID": unix.CAP_SETGID, "CAP_KILL": unix.CAP_KILL}
	// MakeNamespaces is for making namespaces, and mounting file systems.
	MakeNamespaces = Privilege{"CAP_SYS_ADMIN": unix.CAP_SYS_ADMIN}
	// MakeNetworks is for making network namespaces, configuring them, and sending raw packets.
	MakeNetworks = Privilege{"CAP_SYS_ADMIN": unix.CAP_SYS_ADMIN, "CAP_NET_ADMIN": unix.CAP_NET_ADMIN, "CAP_NET_RAW": unix.CAP_NET_RAW}
	// LoadBPF is for loading the bridge's program into the kernel.
	LoadBPF = Privilege{"CAP_BPF": unix.CAP_BPF}
)

// Require skips the test unless this process has the privileges. The message says what it lacks.
func Require(t testing.TB, privileges ...Privilege) {
	t.Helper()
	if err := CheckPrivileges(privileges...); err != nil {
		t.Skip(err)
	}
}

// CheckPrivileges returns nil if this process is root and has the privileges. Otherwise the error says what it lacks.
func CheckPrivileges(privileges ...Privilege) error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read the capabilities of this process: %w", err)
	}
	var missing []string
	for _, privilege := range privileges {
		for name, number := range privilege {
			if sets[number/32].Effective&(1<<(number%32)) == 0 {
				missing = append(missing, name)
			}
		}
	}
	slices.Sort(missing)
	switch {
	case len(missing) > 0:
		return fmt.Errorf("needs root with %s, which this process lacks", strings.Join(missing, ", "))
	case os.Geteuid() != 0:
		return errors.New("needs root")
	case isOnlyUser():
		return errors.New("needs the real root: this user namespace has no other users")
	}
	return nil
}

// isOnlyUser reports whether this process is in a user namespace with a single user, as after `unshare --map-root-user`.
func isOnlyUser() bool {
	text, _ := os.ReadFile("/proc/self/uid_map") // A kernel without this file has no user namespaces.
	mapping := strings.Fields(string(text))      // the first ID inside, the first ID outside, and the number of IDs
	return len(mapping) == 3 && mapping[2] == "1"
}
