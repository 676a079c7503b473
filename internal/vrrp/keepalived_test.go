package vrrp

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/proc"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

// machine is the root folder of a machine's files and processes.
type machine struct {
	t    *testing.T
	root string
	now  time.Time
}

func newMachine(t *testing.T) *machine {
	return &machine{t: t, root: t.TempDir(), now: time.Now().Add(-time.Hour)}
}

// write writes a file that is newer than all before it.
func (m *machine) write(path, text string) {
	m.t.Helper()
	path, m.now = m.root+path, m.now.Add(time.Second)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	if err := errors.Join(err, os.Chtimes(path, m.now, m.now)); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) enable(unit string) {
	m.write("/etc/systemd/system/multi-user.target.wants/"+unit+".service", "")
}

// run adds a process in a unit.
func (m *machine) run(unit, command string) {
	argv := strings.Fields(command)
	dir := fmt.Sprintf("/proc/%d/", m.now.Unix())
	m.write(dir+"comm", filepath.Base(argv[0])+"\n")
	m.write(dir+"cmdline", strings.Join(argv, "\x00")+"\x00")
	m.write(dir+"status", "Name:\tx\nState:\tS\nNSpid:\t1\n")
	m.write(dir+"cgroup", "0::/system.slice/"+unit+".service\n")
}

var floatingIP = netip.MustParseAddr("10.0.0.100")

const (
	movesIt    = "vrrp_instance WEB {\nvirtual_ipaddress { 10.0.0.100 }\n}\n"
	movesOther = "vrrp_instance DB {\nvirtual_ipaddress { 10.0.0.9 }\n}\n"
	callsOnly  = "vrrp_instance WEB {\nnotify_master /etc/keepalived/master.sh\n}\n"
	sample     = "vrrp_instance VI_1 {\nvirtual_ipaddress { " + sampleIP + " }\n}\n"
	listed     = "[10.0.0.100 fd00::100]\n"
)

// judge returns whether there is a warning, and whether the daemon leaves the address to keepalived.
func (m *machine) judge() (warns, yields bool) {
	_, warns = FindCompetitor(m.root, []netip.Addr{floatingIP})
	return warns, findMoved(m.root, findRunningOrEnabled(m.root))(floatingIP)
}

func TestConfigurationAndList(t *testing.T) {
	t.Parallel()
	const include = "/etc/keepalived/web.conf"
	for name, c := range map[string]struct {
		files         []string // path and text, the oldest first
		warns, yields bool
	}{
		"the configuration has it":   {[]string{usualConfig, movesIt}, true, true},
		"it has another":             {[]string{usualConfig, movesOther}, false, false},
		"only a script has it":       {[]string{usualConfig, callsOnly, ListPath, listed}, true, true},
		"the list is stale":          {[]string{ListPath, listed, usualConfig, movesOther}, false, false},
		"an include is newer":        {[]string{usualConfig, "include web.conf", ListPath, listed, include, movesOther}, false, false},
		"a newer file is unreadable": {[]string{ListPath, listed, usualConfig, "\x00"}, false, true},
		"a brace is missing":         {[]string{usualConfig, strings.TrimSuffix(movesIt, "}\n")}, true, true},
		"mistakes come first":        {[]string{usualConfig, "}\na; b\n\u00a0c\n" + movesIt}, true, true},
		"an include is unreadable":   {[]string{include, "\x00", usualConfig, "include web.conf\n" + movesIt}, true, true},
		"a backup is newer":          {[]string{usualConfig, callsOnly + "include *.d", ListPath, listed, usualConfig + ".bak", ""}, true, true},
		"a line of a no-break space": {[]string{usualConfig, "\u00a0\n\u00a0 # pasted\n" + movesIt}, true, true},
		"an unusual place":           {[]string{"/etc/default/keepalived", `DAEMON_ARGS="-f /opt/k.conf"`, "/opt/k.conf", movesIt}, true, true},
		"a sample is left over":      {[]string{localProgram, "", localConfig, sample, usualConfig, movesIt}, true, true},
		"files include one another":  {[]string{usualConfig, "include *.conf", include, "include *.conf", ListPath, listed}, true, true},
		"there is no configuration":  {[]string{ListPath, listed}, false, false},
		"a brace in the password": {
			[]string{usualConfig, strings.Replace(movesIt, "\n", "\nauthentication {\nauth_pass a{b\n}\n", 1)}, true, true,
		},
		"a hidden file has it": {
			[]string{usualConfig, "include *.d/*", "/etc/keepalived/conf.d/.old.conf", movesIt}, false, false,
		},
		"a newer file has a key from the environment": {
			[]string{ListPath, listed, usualConfig, "vrrp_instance DB {\nauth_hmac {\nkey 1 ${_ENV KEY}\n}\n}"}, false, false,
		},
		"a newer file has an address from the environment": {
			[]string{ListPath, listed, usualConfig, "vrrp_instance WEB {\nvirtual_ipaddress { ${_ENV VIP} }\n}"}, false, true,
		},
		"the unit has another file": {
			[]string{usualConfig, movesIt, "/etc/inner.conf", movesOther, "/etc/default/keepalived", `DAEMON_ARGS="-D -f /etc/inner.conf"`}, false, false,
		},
	} {
		m := newMachine(t)
		m.enable(UsualUnit)
		for i := 0; i < len(c.files); i += 2 {
			m.write(c.files[i], c.files[i+1])
		}
		if warns, yields := m.judge(); warns != c.warns || yields != c.yields {
			t.Errorf("%s: warns %v, yields %v", name, warns, yields)
		}
	}
}

// TestAClosedFolderLeavesTheListInForce: the include seems to match nothing.
func TestAClosedFolderLeavesTheListInForce(t *testing.T) {
	m := newMachine(t)
	m.enable(UsualUnit)
	m.write("/etc/keepalived/conf.d/web.conf", movesIt)
	m.write(ListPath, listed)
	m.write(usualConfig, "include conf.d/*.conf")
	closed := m.root + "/etc/keepalived/conf.d"
	if err := os.Chmod(closed, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(closed, 0o755) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // Without an unlock, the thread ends with the goroutine.
		var none [2]unix.CapUserData
		if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
			t.Error(err)
		}
		if warns, yields := m.judge(); warns || !yields {
			t.Errorf("warns %v, yields %v", warns, yields)
		}
	}()
	<-done
}

func TestOnlyARunningOrEnabledKeepalivedCounts(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.write(usualConfig, movesIt)
	m.write(ListPath, listed)
	unit, wants := m.root+"/keepalived.service", m.root+"/etc/systemd/system/multi-user.target.wants"
	for _, step := range []struct {
		name string
		do   func() error
		want bool
	}{
		{"disabled", func() error { return os.MkdirAll(wants, 0o755) }, false},
		{"removed", func() error { return os.Symlink(unit, wants+"/keepalived.service") }, false},
		{"enabled", func() error { return os.WriteFile(unit, nil, 0o644) }, true},
		{"masked", func() error { return os.Symlink(os.DevNull, m.root+"/etc/systemd/system/keepalived.service") }, false},
		{"the snap", func() error { m.enable(snapUnit); return nil }, true},
	} {
		err := step.do()
		if warns, yields := m.judge(); err != nil || warns != step.want || yields != step.want {
			t.Errorf("%s: %v; warns %v, yields %v", step.name, err, warns, yields)
		}
	}
}

func TestFindRunning(t *testing.T) {
	t.Parallel()
	const inner = "/etc/inner.conf"
	for _, c := range []struct {
		unit, command string
		want          []Keepalived
	}{
		{UsualUnit, "/usr/sbin/keepalived --dont-fork", []Keepalived{{UsualUnit, usualConfig, ""}}},
		{snapUnit, "/snap/keepalived/1/usr/sbin/keepalived-519", []Keepalived{{snapUnit, snapConfig, ""}}},
		{UsualUnit, localProgram + " -D", []Keepalived{{UsualUnit, localConfig, ""}}},
		{"ssh", "keepalived -nf /etc/inner.conf -i lb9", []Keepalived{{"", inner, "lb9"}}},
		{"ssh", "keepalived -f/etc/inner.conf --config-id=lb9", []Keepalived{{"", inner, "lb9"}}},
		{"ssh", "keepalived --use-file /etc/inner.conf -p/run/fi.pid", []Keepalived{{"", inner, ""}}},
		{"ssh", "keepalived -f keepalived.conf", []Keepalived{{"", usualConfig, ""}}},
		{"ssh", "keepalived --use-file=/etc/gone.conf", []Keepalived{{}}},
		{"keepalived-exporter", "/usr/bin/keepalived-expo", nil},
	} {
		m := newMachine(t)
		for _, path := range []string{usualConfig, localConfig, snapConfig, inner} {
			m.write(path, "")
		}
		m.run(c.unit, c.command)
		m.run(c.unit, c.command)
		if got := FindRunning(m.root); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: %+v, want %+v", c.command, got, c.want)
		}
	}
}

func TestARunningKeepalivedIsNotBlamedForAnUnusedFile(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.enable(UsualUnit)
	m.write(usualConfig, movesIt)
	m.write("/etc/inner.conf", movesOther)
	m.run(UsualUnit, "/usr/sbin/keepalived -f /etc/inner.conf")
	if warns, yields := m.judge(); warns || yields {
		t.Errorf("warns %v, yields %v", warns, yields)
	}
}

func TestAKeepalivedInAnotherNetworkDoesNotCount(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.run("ssh", "keepalived")
	links := string(proc.AllBelow(m.root)[0]) + "/ns"
	if err := errors.Join(os.Mkdir(links, 0o755), os.Symlink("net:[1]", links+"/net")); err != nil || len(FindRunning(m.root)) > 0 {
		t.Errorf("%v; found %+v", err, FindRunning(m.root))
	}
}

func TestAConfigurationCountsBeforeTheList(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.write("/etc/inner.conf", movesOther)
	m.write(usualConfig, movesIt)
	m.write(ListPath, listed)
	m.enable(UsualUnit)
	m.run("inner", "keepalived -f /etc/inner.conf")
	m.run(UsualUnit, "keepalived")
	k, _ := FindCompetitor(m.root, []netip.Addr{netip.MustParseAddr("fd00::100"), floatingIP})
	if k.Unit != UsualUnit || k.IP != floatingIP || k.IsOnlyListed {
		t.Errorf("found %+v", k)
	}
}

func TestWhichAddressesARunningKeepalivedMayManage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		config             string // "" if it cannot be read
		runs, mayBeManaged bool
		age                time.Duration // of the process; the file is new, but has the date of an hour ago
	}{
		"it has the address":                 {movesIt, true, true, 0},
		"an older file has replaced its own": {movesOther, true, true, time.Minute},
		"it has another":                     {movesOther, true, false, 0},
		"its file cannot be read":            {"", true, true, 0},
		"it is enabled, and has ended":       {movesIt, false, false, 0},
	} {
		m := newMachine(t)
		m.enable(UsualUnit)
		if c.config != "" {
			m.write(usualConfig, c.config)
		}
		if c.runs {
			stat := fmt.Sprintf("/proc/%d/stat", m.now.Unix())
			m.run(UsualUnit, "/usr/sbin/keepalived")
			startedTicks := (clock.Boottime() - c.age) / (10 * time.Millisecond)
			m.write(stat, fmt.Sprintf("1 (keepalived) %s%d", strings.Repeat("0 ", 19), startedTicks))
		}
		if left := dropPossiblyManaged(m.root, []netip.Addr{floatingIP}); (len(left) == 0) != c.mayBeManaged {
			t.Errorf("%s: %v are left", name, left)
		}
	}
}
