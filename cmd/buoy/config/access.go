package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// serviceAccount is the name of the user and of the group that examples/buoy.sysusers creates.
const serviceAccount = "buoy"

// FindServiceGroup returns the ID of the group through which the service reads buoy.yaml. That is the group buoy or, if
// the user buoy is not in such a group, that user's primary group. Without the user buoy, as in a container, it is the
// group of this process.
func FindServiceGroup() int {
	u, err := user.Lookup(serviceAccount)
	if err != nil {
		return os.Getegid()
	}
	id := u.Gid
	memberships, _ := u.GroupIds() // Without the list, the primary group still works.
	if g, err := user.LookupGroup(serviceAccount); err == nil && slices.Contains(memberships, g.Gid) {
		id = g.Gid
	}
	gid, _ := strconv.Atoi(id) // On Linux, each ID is a number.
	return gid
}

// isInGroup reports whether this process has the rights of the group gid.
func isInGroup(gid int) bool {
	groups, _ := os.Getgroups() // Without the list, only the primary group counts.
	return gid == os.Getegid() || slices.Contains(groups, gid)
}

// AdviseOnAccess returns what to do if this process may not read the configuration at path. gid is the daemon's group,
// or only a guess. So if another group may read the file already, the advice does not take that right away.
func AdviseOnAccess(path string, gid int) string {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Sprintf("let the daemon's user enter the folder %s", findClosedFolder(path))
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Gid); info.Mode()&0o040 != 0 && (owner == gid || owner != 0) {
		return "add the user to the group " + formatGroup(owner)
	}
	return fmt.Sprintf("let the daemon's group read it: chown root:%s %s && chmod 640 %[2]s", formatGroup(gid), path)
}

// formatGroup returns the name of a group, or its ID if it has none.
func formatGroup(gid int) string {
	if g, err := user.LookupGroupId(strconv.Itoa(gid)); err == nil {
		return g.Name
	}
	return strconv.Itoa(gid)
}

// findClosedFolder returns the folder on the way to path that this process may not enter.
func findClosedFolder(path string) string {
	folder := filepath.Dir(path)
	for folder != filepath.Dir(folder) {
		if _, err := os.Stat(folder); !errors.Is(err, fs.ErrPermission) {
			break
		}
		folder = filepath.Dir(folder)
	}
	return folder
}
