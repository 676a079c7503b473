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

// FindManaged looks at the running keepaliveds, and returns a function that reports whether they may move an address.
func FindManaged() func(netip.Addr) bool { return findMoved("", FindRunning("")) }

// FindAddable is like FindManaged, but also counts a keepalived that is enabled, and so may be started again.
func FindAddable() func(netip.Addr) bool { return findMoved("", findRunningOrEnabled("")) }

// DropPossiblyManaged returns those of ips that no running keepalived can be moving. It returns none while a keepalived
// runs whose configuration this process cannot read completely, or which has changed since that keepalived started.
func DropPossiblyManaged(ips []netip.Addr) []netip.Addr { return dropPossiblyManaged("", ips) }

func dropPossiblyManaged(root string, ips []netip.Addr) []netip.Addr {
	ips = slices.Clone(ips)
	for _, k := range FindRunning(root) {
		config := k.readConfig(root)
		if !config.isComplete || config.touchedAt.After(findFirstStart(root)) {
			return nil
		}
		ips = slices.DeleteFunc(ips, config.mayMove(readList(root)))
	}
	return ips
}

// findMoved returns a function that reports whether one of all may move an address. Setup's list counts until the
// daemon has understood a newer configuration, because the daemon must start wherever setup has accepted the
// configuration.
func findMoved(root string, all []Keepalived) func(netip.Addr) bool {
	var tests []func(netip.Addr) bool
	for _, k := range all {
		tests = append(tests, k.readConfig(root).mayMove(readList(root)))
	}
	return func(ip netip.Addr) bool {
		return slices.ContainsFunc(tests, func(mayMove func(netip.Addr) bool) bool { return mayMove(ip) })
	}
}

// mayMove returns the function that reports whether a keepalived with the configuration m may move an address.
func (m movedIPs) mayMove(list movedIPs) func(netip.Addr) bool {
	isListReplaced := m.isComplete && m.changedAt.After(list.changedAt)
	return func(ip netip.Addr) bool {
		return slices.Contains(m.ips, ip) || (slices.Contains(list.ips, ip) && !isListReplaced)
	}
}

// Competitor is a keepalived that is known to move a floating IP.
type Competitor struct {
	Keepalived
	IP netip.Addr
	// IsOnlyListed says that only setup's list has IP. Either a script moves the address, or this process cannot read
	// the configuration, or the list is out of date.
	IsOnlyListed bool
}

// FindCompetitor returns a keepalived that runs or is enabled, and is known to move one of ips. It prefers one whose
// configuration has the address. Setup's list counts only while it is newer than the configuration, because a false
// warning would never end.
func FindCompetitor(root string, ips []netip.Addr) (competitor Competitor, found bool) {
	if !isInstalled(root) { // Each daemon asks all the time, and a look at all processes takes milliseconds.
		return Competitor{}, false
	}
	for _, k := range findRunningOrEnabled(root) {
		config, list := k.readConfig(root), readList(root)
		if ip, isConfigured := config.findFirst(ips); isConfigured {
			return Competitor{Keepalived: k, IP: ip}, true
		}
		if ip, isListed := list.findFirst(ips); isListed && !found && list.changedAt.After(config.changedAt) {
			competitor, found = Competitor{Keepalived: k, IP: ip, IsOnlyListed: true}, true
		}
	}
	return competitor, found
}

// IsConfigured reports whether this process sees ip in the configuration of a keepalived that runs or is enabled.
func IsConfigured(ip netip.Addr) bool {
	return slices.ContainsFunc(findRunningOrEnabled(""), func(k Keepalived) bool {
		return slices.Contains(k.readConfig("").ips, ip)
	})
}

// ListMigrated returns the addresses that setup has found in keepalived's configuration. The list outlasts the
// hand-over.
func ListMigrated() []netip.Addr { return readList("").ips }

// ListConfigured returns the addresses that the configuration of k shows to this process.
func (k Keepalived) ListConfigured() []netip.Addr { return k.readConfig("").ips }

// movedIPs is what keepalived's configuration or setup's list says.
type movedIPs struct {
	ips        []netip.Addr
	changedAt  time.Time // zero if that is not known
	touchedAt  time.Time // see vrrpconf.File; zero for the list
	isComplete bool      // all files were read and understood
}

// findFirst returns the first of ips that m has.
func (m movedIPs) findFirst(ips []netip.Addr) (first netip.Addr, found bool) {
	for _, ip := range ips {
		if slices.Contains(m.ips, ip) {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// readConfig returns the addresses that the configuration of k shows to this process.
func (k Keepalived) readConfig(root string) movedIPs {
	if k.Config == "" {
		return movedIPs{}
	}
	file, err := vrrpconf.Parse(root+k.Config, k.Host)
	return movedIPs{
		ips:        file.ListMovedIPs(),
		changedAt:  file.ChangedAt,
		touchedAt:  file.TouchedAt,
		isComplete: err == nil && !file.IsPartial,
	}
}

// readList returns setup's list, which has the form [192.0.2.1 2001:db8::1]. It is empty if there is none.
func readList(root string) (list movedIPs) {
	info, err := os.Stat(root + ListPath)
	if err != nil {
		return list
	}
	text, _ := textfile.Read(root+ListPath, textfile.MaxKeepalived) // After an error, no address is known.
	for word := range strings.FieldsSeq(string(text)) {
		if ip, ok := vrrpconf.ParseIP(strings.Trim(word, "[]")); ok {
			list.ips = append(list.ips, ip)
		}
	}
	list.changedAt = info.ModTime()
	return list
}
