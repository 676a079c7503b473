package vrrp

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/proc"
)

const (
	// UsualUnit is the unit of a distribution's package, and of a build from source.
	UsualUnit = "keepalived"
	snapUnit  = "snap.keepalived.daemon"
)

// Keepalived is a keepalived that runs on this machine, or that the next boot starts.
type Keepalived struct {
	// Unit is the name of its systemd service; "" if it has none of its own.
	Unit string
	// Config is the path of its configuration; "" if that cannot be found.
	Config string
	// Host is the name that it was given for @host lines; "" for the default.
	Host string
}

// FindRunning returns each keepalived that runs, that of UsualUnit first. One in a container does not count, because it has other
// files, nor does one that is known to be in another network namespace.
func FindRunning(root string) (all []Keepalived) {
	for _, p := range listProcesses(root) {
		argv := p.List("cmdline")
		executable, _ := os.Readlink(string(p) + "/exe") // Only root can read these links.
		folder, _ := os.Readlink(string(p) + "/cwd")
		k := readOptions(root, cmp.Or(executable, argv[0]), folder, argv[1:])
		if service := p.Service(); strings.Contains(service, UsualUnit) {
			k.Unit = strings.TrimSuffix(service, ".service")
		}
		switch {
		case slices.Contains(all, k): // keepalived has several processes.
		case k.Unit == UsualUnit:
			all = slices.Insert(all, 0, k)
		default:
			all = append(all, k)
		}
	}
	return all
}

// listProcesses returns the processes of the keepaliveds that FindRunning finds.
func listProcesses(root string) []proc.Process {
	return slices.DeleteFunc(proc.AllBelow(root), func(p proc.Process) bool {
		name := p.Name()
		return !isProgramName(name) || !p.Runs(name) || p.IsInContainer() || isInOtherNetwork(p)
	})
}

// findFirstStart returns when the oldest process of a keepalived began, or the present time if none runs.
func findFirstStart(root string) time.Time {
	const tick = 10 * time.Millisecond // the unit of /proc on every architecture that buoy supports
	uptime := clock.Boottime()
	first := uptime
	for _, p := range listProcesses(root) {
		first = min(first, time.Duration(p.Started()+1)*tick) // The kernel rounds down.
	}
	return time.Now().Add(first - uptime)
}

// isInOtherNetwork reports whether p is in another network namespace than this process. Only root can tell.
func isInOtherNetwork(p proc.Process) bool {
	own, ownErr := os.Readlink("/proc/self/ns/net")
	other, otherErr := os.Readlink(string(p) + "/ns/net")
	return ownErr == nil && otherErr == nil && own != other
}

// isProgramName reports whether name is keepalived's. The snap has a program for each kernel, such as keepalived-519.
func isProgramName(name string) bool {
	kernel, isSnap := strings.CutPrefix(name, "keepalived-")
	return name == "keepalived" || (isSnap && kernel != "" && strings.Trim(kernel, "0123456789") == "")
}

// findRunningOrEnabled returns each keepalived that runs, and each that the next boot starts with a configuration.
func findRunningOrEnabled(root string) []Keepalived {
	all := FindRunning(root)
	for _, unit := range []string{UsualUnit, snapUnit} {
		if !isEnabled(root, unit) || slices.ContainsFunc(all, func(k Keepalived) bool { return k.Unit == unit }) {
			continue
		}
		if k := DescribeUnit(root, unit); k.Config != "" {
			all = append(all, k)
		}
	}
	return all
}

// isInstalled reports whether keepalived, its unit or a configuration for it is in a usual place.
func isInstalled(root string) bool {
	others, _ := filepath.Glob(root + filepath.Dir(usualConfig) + "/*.conf") // The pattern is valid.
	places := []string{usualConfig, "/usr/sbin/keepalived", localConfig, localProgram, snapConfig, "/snap/keepalived"}
	return len(others) > 0 || isEnabled(root, UsualUnit) || slices.ContainsFunc(places, func(path string) bool { return mayExist(root + path) })
}

// isEnabled reports whether the next boot starts unit. A removed or masked unit keeps the link that enables it.
func isEnabled(root, unit string) bool {
	_, err := os.Stat(root + "/etc/systemd/system/multi-user.target.wants/" + unit + ".service")
	mask, _ := os.Readlink(root + "/etc/systemd/system/" + unit + ".service")
	return err == nil && mask != os.DevNull
}
