// Package vrrp finds out whether a keepalived on this machine manages a floating IP. It needs no privileges. The parameter root is ""
// except in tests.
package vrrp

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// ListPath is where setup lists the addresses that keepalived moves. Unlike the daemon, setup may read all of keepalived's files, and
// reads its scripts too.
const ListPath = "/etc/buoy/keepalived-ips"

// KeepalivedRuns reports whether keepalived runs on this machine.
func KeepalivedRuns() bool { return len(FindRunning("")) > 0 }

// KeepalivedManages reports whether keepalived runs, and may move ip.
func KeepalivedManages(ip netip.Addr) bool { return mayAnyMove("", FindRunning(""), ip) }

// KeepalivedMayAdd reports whether keepalived may move ip, now or when it has been started again.
func KeepalivedMayAdd(ip netip.Addr) bool { return mayAnyMove("", findRunningOrEnabled(""), ip) }

// mayAnyMove reports whether one of all may move ip. Setup's list counts until the daemon has understood a newer configuration, because
// the daemon must start wherever setup has accepted the configuration.
func mayAnyMove(root string, all []Keepalived, ip netip.Addr) bool {
	return slices.ContainsFunc(all, func(k Keepalived) bool {
		config, list := k.readConfig(root), readList(root)
		isListReplaced := config.isComplete && config.changedAt.After(list.changedAt)
		return slices.Contains(config.ips, ip) || (slices.Contains(list.ips, ip) && !isListReplaced)
	})
}

// FindCompetitor returns a keepalived that runs or is enabled, and the first of ips that it is known to move. Setup's list counts only
// while it is newer than the configuration, because a false warning would never end.
func FindCompetitor(root string, ips []netip.Addr) (competitor Keepalived, ip netip.Addr, found bool) {
	if !isInstalled(root) { // Each daemon asks all the time, and a look at all processes takes milliseconds.
		return Keepalived{}, netip.Addr{}, false
	}
	for _, k := range findRunningOrEnabled(root) {
		config := k.readConfig(root)
		if list := readList(root); list.changedAt.After(config.changedAt) {
			config.ips = append(config.ips, list.ips...)
		}
		if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return slices.Contains(config.ips, ip) }); i >= 0 {
			return k, ips[i], true
		}
	}
	return Keepalived{}, netip.Addr{}, false
}

// AdviseOnList returns a sentence, after a full stop, on what to do if setup's list is out of date. It returns "" if keepalived's
// configuration has ip too.
func AdviseOnList(root string, ip netip.Addr) string {
	if slices.ContainsFunc(findRunningOrEnabled(root), func(k Keepalived) bool { return slices.Contains(k.readConfig(root).ips, ip) }) {
		return ""
	}
	return ". If keepalived no longer moves that address, delete " + ListPath + " instead"
}

// movedIPs is what keepalived's configuration or setup's list says.
type movedIPs struct {
	ips        []netip.Addr
	changedAt  time.Time // zero if that is not known
	isComplete bool      // all files were read and understood
}

// readConfig returns the addresses that the configuration of k shows to this process.
func (k Keepalived) readConfig(root string) movedIPs {
	if k.Config == "" {
		return movedIPs{}
	}
	file, err := vrrpconf.Parse(root+k.Config, k.Host)
	return movedIPs{ips: file.ListMovedIPs(), changedAt: file.ChangedAt, isComplete: err == nil && !file.IsPartial}
}

// readList returns setup's list, which has the form [192.0.2.1 2001:db8::1]. It is empty if there is none.
func readList(root string) (list movedIPs) {
	info, err := os.Stat(root + ListPath)
	if err != nil {
		return list
	}
	text, _ := textfile.Read(root+ListPath, textfile.MaxKeepalived) // After an error, no address is known.
	for _, word := range strings.Fields(string(text)) {
		if ip, ok := vrrpconf.ParseIP(strings.Trim(word, "[]")); ok {
			list.ips = append(list.ips, ip)
		}
	}
	list.changedAt = info.ModTime()
	return list
}
