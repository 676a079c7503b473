package doctor

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// serviceUser is the user that examples/buoy.sysusers creates.
const serviceUser = "buoy"

// BecomeDaemonUser changes the user and the groups of this process to the daemon's, so that it has the same rights, and returns
// the user's name. Only root may do that.
func BecomeDaemonUser(configPath, dataDir string) (name string, err error) {
	u, err := findDaemonUser(configPath, dataDir)
	if err != nil {
		return "", fmt.Errorf("find the daemon's user: %w", err)
	}
	switch {
	case u.Uid == strconv.Itoa(os.Geteuid()):
		return u.Username, nil
	case os.Geteuid() != 0:
		return "", fmt.Errorf("the daemon runs as %s: run sudo buoy doctor", u.Username)
	}
	c, err := lookupCredential(u)
	if err != nil {
		return "", err
	}
	groups := make([]int, len(c.Groups))
	for i, id := range c.Groups {
		groups[i] = int(id)
	}
	// The user comes last, because only root may change groups.
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(int(c.Gid)), syscall.Setuid(int(c.Uid))); err != nil {
		return "", fmt.Errorf("become %s: %w", u.Username, err)
	}
	return u.Username, nil
}

// findDaemonUser returns the user of the shipped service if the configuration is the service's. Otherwise it returns the
// owner of the data directory or, before the first start, the current user.
func findDaemonUser(configPath, dataDir string) (*user.User, error) {
	if u, err := user.Lookup(serviceUser); err == nil && configPath == config.DefaultPath {
		return u, nil
	}
	id := strconv.Itoa(os.Geteuid())
	if info, err := os.Stat(dataDir); err == nil {
		if owner, ok := info.Sys().(*syscall.Stat_t); ok {
			id = strconv.Itoa(int(owner.Uid))
		}
	}
	u, err := user.LookupId(id)
	if isError[user.UnknownUserIdError](err) || errors.Is(err, os.ErrNotExist) { // An image may lack the ID, or all of /etc/passwd.
		return &user.User{Uid: id, Gid: id, Username: "#" + id}, nil
	}
	return u, err
}

// Credential returns what a process needs to run as the user called name, with its groups.
func Credential(name string) (*syscall.Credential, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	return lookupCredential(u)
}

// lookupCredential returns the numeric IDs of u and of its groups.
func lookupCredential(u *user.User) (*syscall.Credential, error) {
	ids, err := u.GroupIds()
	if errors.Is(err, os.ErrNotExist) { // An image may lack /etc/group.
		err = nil
	}
	var numbers []uint32
	for _, text := range append([]string{u.Uid, u.Gid}, ids...) {
		n, parseErr := strconv.ParseUint(text, 10, 32)
		numbers = append(numbers, uint32(n))
		err = errors.Join(err, parseErr)
	}
	if err != nil {
		return nil, fmt.Errorf("the groups of %s: %w", u.Username, err)
	}
	return &syscall.Credential{Uid: numbers[0], Gid: numbers[1], Groups: numbers[2:]}, nil
}
