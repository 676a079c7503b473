package vrrp

import (
	"cmp"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

const (
	// UsualUnit is the unit of a distribution's package, and of a build from source.
	UsualUnit = "keepalived"
	snapUnit  = "snap.keepalived.daemon"

	usualConfig = "/etc/keepalived/keepalived.conf"
	// A build from source is installed as localProgram, and prefers localConfig.
	localProgram = "/usr/local/sbin/keepalived"
	localConfig  = "/usr/local/etc/keepalived/keepalived.conf"
	// The snap prefers snapConfig.
	snapConfig = "/usr/etc/keepalived/keepalived.conf"
	// sampleIP is a virtual address of the sample that older releases install as localConfig, although they read usualConfig.
	sampleIP = "192.168.200.16"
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
	for _, p := range proc.AllBelow(root) {
		if name := p.Name(); !isProgramName(name) || !p.Runs(name) || p.IsInContainer() || isInOtherNetwork(p) {
			continue
		}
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

// DescribeUnit returns the keepalived that unit starts, with the options that Debian's and Red Hat's packages take from a file.
func DescribeUnit(root, unit string) Keepalived {
	var options []string
	for _, file := range []struct{ path, variable string }{
		{"/etc/default/keepalived", "DAEMON_ARGS="}, {"/etc/sysconfig/keepalived", "KEEPALIVED_OPTIONS="},
	} {
		text, _ := textfile.Read(root+file.path, textfile.MaxKeepalived) // Without the file, there are no options.
		for line := range strings.Lines(string(text)) {
			if value, isSet := strings.CutPrefix(strings.TrimSpace(line), file.variable); isSet && unit == UsualUnit {
				words, _ := program.Split(value) // This removes the quotation marks.
				options = strings.Fields(strings.Join(words, " "))
			}
		}
	}
	executable := "keepalived"
	if unit == snapUnit {
		executable = "/snap/bin/keepalived"
	}
	k := readOptions(root, executable, "/", options)
	k.Unit = unit
	return k
}

// readOptions returns the keepalived that runs as executable in folder with these options. folder is "" if it is not known.
func readOptions(root, executable, folder string, options []string) Keepalived {
	candidates := listDefaultConfigs(root, executable)
	switch chosen := findOption(options, 'f', "--use-file"); {
	case filepath.IsAbs(chosen):
		candidates = []string{chosen}
	case chosen != "": // keepalived may have left the folder in which it was started.
		for i, path := range candidates {
			candidates[i] = filepath.Join(filepath.Dir(path), chosen)
		}
		candidates = slices.Insert(candidates, 0, filepath.Join(cmp.Or(folder, "/"), chosen))
	}
	k := Keepalived{Host: findOption(options, 'i', "--config-id")}
	if i := slices.IndexFunc(candidates, func(path string) bool { return mayExist(root + path) }); i >= 0 {
		k.Config = candidates[i]
	}
	return k
}

// listDefaultConfigs returns where executable looks for its configuration, the preferred place first.
func listDefaultConfigs(root, executable string) []string {
	isLocal := executable == localProgram || (executable == "keepalived" && mayExist(root+localProgram))
	switch {
	case strings.HasPrefix(executable, "/snap/"):
		return []string{snapConfig, usualConfig}
	case isLocal && !isSample(root+localConfig):
		return []string{localConfig, usualConfig}
	}
	return []string{usualConfig, localConfig, snapConfig}
}

// isSample reports whether the file at path still has the addresses of keepalived's sample.
func isSample(path string) bool {
	file, _ := vrrpconf.Parse(path, "") // What cannot be read has no address.
	return slices.Contains(file.ListMovedIPs(), netip.MustParseAddr(sampleIP))
}

// optionsWithValue are the short options of keepalived that take the rest of their word as their value.
const optionsWithValue = "ASbcfgiMprstu"

// findOption returns the last value of an option, in any form: -f X, -fX, -nf X, --use-file X or --use-file=X.
func findOption(options []string, short byte, long string) (value string) {
	for i, word := range options {
		attached, isOption := "", word == long
		if rest, ok := strings.CutPrefix(word, long+"="); ok {
			attached, isOption = rest, true
		}
		if at := strings.IndexAny(word, optionsWithValue); at > 0 && word[0] == '-' && word[1] != '-' && word[at] == short {
			attached, isOption = word[at+1:], true
		}
		switch {
		case isOption && attached != "":
			value = attached
		case isOption && i+1 < len(options):
			value = options[i+1]
		}
	}
	return value
}

// mayExist reports whether path exists, or is in a folder that this process may not enter.
func mayExist(path string) bool {
	_, err := os.Stat(path)
	return err == nil || errors.Is(err, fs.ErrPermission)
}
