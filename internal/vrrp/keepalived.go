// Package vrrp finds out whether a keepalived on this machine manages a floating IP. It needs no privileges.
package vrrp

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	// ConfigPath is keepalived's configuration.
	ConfigPath = "/etc/keepalived/keepalived.conf"
	// ListPath is where setup lists the addresses that it has found in keepalived's configuration, which often only root may read.
	ListPath = "/etc/buoy/keepalived-ips"
	// maxIncludeDepth ends a circle of includes.
	maxIncludeDepth = 3
)

var (
	commentPattern = regexp.MustCompile(`[#!].*`)
	includePattern = regexp.MustCompile(`\binclude[rmwba]?\s+"?([^\s"]+)`)
	// movedPattern matches where an address that keepalived moves may stand: in its blocks, in a script's arguments, or in a variable.
	movedPattern = regexp.MustCompile(`virtual_ipaddress\w*\s*\{(\$\{\w+\}|[^}])*|\bnotify\w*\s.*|\$\w+=.*`)
	ipPattern    = regexp.MustCompile(`[0-9a-fA-F.:]+`)
)

// KeepalivedRuns reports whether keepalived runs on this machine. One in a container does not count: it has another configuration.
func KeepalivedRuns() bool {
	return slices.ContainsFunc(proc.All(), func(p proc.Process) bool { return p.Runs("keepalived") && !p.IsInContainer() })
}

// KeepalivedIsEnabled reports whether the next boot starts keepalived. A removed or masked unit keeps the link that enables it. root
// is "" except in tests.
func KeepalivedIsEnabled(root string) bool {
	_, err := os.Stat(root + "/etc/systemd/system/multi-user.target.wants/keepalived.service")
	mask, _ := os.Readlink(root + "/etc/systemd/system/keepalived.service")
	return err == nil && mask != os.DevNull
}

// KeepalivedManages reports whether keepalived runs, and may move ip.
func KeepalivedManages(ip netip.Addr) bool { return isListedOrConfigured(ip) && KeepalivedRuns() }

// KeepalivedMayAdd reports whether keepalived may move ip, now or when it has been started again.
func KeepalivedMayAdd(ip netip.Addr) bool {
	return isListedOrConfigured(ip) && (KeepalivedIsEnabled("") || KeepalivedRuns())
}

// isListedOrConfigured reports whether keepalived would move ip if it ran. Setup's list counts in any case, because setup understands
// more of keepalived's syntax, and the daemon must start wherever setup has accepted the configuration.
func isListedOrConfigured(ip netip.Addr) bool {
	list, _ := textfile.Read(ListPath, textfile.MaxKeepalived) // Without a list, only the configuration counts.
	return mentions(list, ip) || IsConfigured("", ip)
}

// IsConfigured reports whether keepalived's configuration is known to move ip. If it is not readable, setup's list stands in for it
// until it is changed. root is "" except in tests.
func IsConfigured(root string, ip netip.Addr) bool {
	text, err := readWithIncludes(root+ConfigPath, maxIncludeDepth)
	text = slices.Concat(movedPattern.FindAll(text, -1)...)
	config, configErr := os.Stat(root + ConfigPath)
	list, listErr := os.Stat(root + ListPath)
	if errors.Is(err, fs.ErrPermission) && listErr == nil && (configErr != nil || list.ModTime().After(config.ModTime())) {
		text, _ = textfile.Read(root+ListPath, textfile.MaxKeepalived) // After an error, no address is known.
	}
	return mentions(text, ip)
}

// mentions reports whether text contains ip, in any spelling.
func mentions(text []byte, ip netip.Addr) bool {
	return slices.ContainsFunc(ipPattern.FindAll(text, -1), func(word []byte) bool {
		found, err := netip.ParseAddr(string(word))
		return err == nil && found == ip
	})
}

// readWithIncludes returns the text of a file without comments, and with the included files in place of their lines.
func readWithIncludes(path string, depth int) ([]byte, error) {
	text, err := textfile.Read(path, textfile.MaxKeepalived)
	text = includePattern.ReplaceAllFunc(commentPattern.ReplaceAll(text, nil), func(line []byte) (all []byte) {
		pattern := string(includePattern.FindSubmatch(line)[1])
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(filepath.Dir(path), pattern)
		}
		files, _ := filepath.Glob(pattern) // An invalid pattern matches no file.
		for i := 0; i < len(files) && depth > 0; i++ {
			included, includeErr := readWithIncludes(files[i], depth-1)
			all, err = slices.Concat(all, []byte("\n"), included), errors.Join(err, includeErr)
		}
		return all
	})
	return text, err
}
