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

	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// This file finds out which configuration a keepalived reads.

const (
	usualConfig = "/etc/keepalived/keepalived.conf"
	// A build from source is installed as localProgram, and prefers localConfig.
	localProgram = "/usr/local/sbin/keepalived"
	localConfig  = "/usr/local/etc/keepalived/keepalived.conf"
	// The snap prefers snapConfig.
	snapConfig = "/usr/etc/keepalived/keepalived.conf"
	// sampleIP is a virtual address of the sample that older releases of keepalived install as localConfig, although
	// they read usualConfig.
	sampleIP = "192.168.200.16"
)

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
