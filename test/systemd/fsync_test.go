//go:build machines

package systemd

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The machines have their disks in memory. To imitate a slow disk, this process installs a seccomp filter, which the machines and
// the commands on them inherit. The kernel then asks this process before each fsync and fdatasync, and the answer comes late. Unlike
// a tracer, that slows down nothing else, needs no change of buoy's unit, and can begin and end while the daemon runs.

// fsyncDelays maps the name of a machine to the time.Duration that each fsync of buoy takes there.
var fsyncDelays sync.Map

// newSceneWithSlowDisks returns a scene whose machines support setFsyncDelay. Their disks are fast at first.
func newSceneWithSlowDisks(t *testing.T) *scene {
	t.Helper()
	s := newScene(t)
	if err := interceptFsync(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fsyncDelays.Clear)
	return s
}

// setFsyncDelay makes each fsync of buoy's daemon and commands on m take this long, even if buoy is not installed yet, and after a
// reboot too. 0 makes the disk fast again.
func (m *machine) setFsyncDelay(delay time.Duration) {
	m.t.Helper()
	if delay > 0 && proc.Of(m.systemd.PID()).Status("Seccomp") == "0" {
		m.t.Fatal("only the machines of newSceneWithSlowDisks can have slow disks")
	}
	fsyncDelays.Store(m.name, delay)
}

// setFsyncDelay sets the delay on all machines.
func (s *scene) setFsyncDelay(delay time.Duration) {
	s.t.Helper()
	for _, m := range s.machines {
		m.setFsyncDelay(delay)
	}
}

// interceptFsync installs the filter on all threads. A filter cannot be removed, so it is served until this process ends.
var interceptFsync = sync.OnceValue(func() error {
	return testutil.InterceptFsync(testutil.AllThreads, func(caller proc.Process) { time.Sleep(findFsyncDelay(caller)) })
})

// findFsyncDelay returns how long an fsync of this thread takes. Other programs than buoy are not delayed: dpkg would take minutes.
func findFsyncDelay(thread proc.Process) time.Duration {
	if thread.Name() != "buoy" {
		return 0
	}
	stored, _ := fsyncDelays.Load(strings.TrimSpace(thread.Read("root/etc/hostname")))
	delay, _ := stored.(time.Duration)
	return delay
}
