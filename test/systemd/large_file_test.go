//go:build machines

package systemd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The size of a large haproxy.cfg, and what it may cost the daemon. Memory is in MB.
const (
	largeFileSize    = 31_000_000
	maxPeakMemory    = 150
	maxMemoryAtRest  = 30 // more than with a small file
	maxPercentAtRest = 2.0
)

const haproxyFile = "/etc/haproxy/haproxy.cfg"

// largeFileSite is a cluster whose holder, lb1, gets a large haproxy.cfg.
type largeFileSite struct {
	*scene
	cloud       *dotest.Server
	lb1         *machine
	daemon      proc.Process // of lb1
	smallFile   string
	smallMemory int
}

func installLargeFileSite(t *testing.T) *largeFileSite {
	t.Helper()
	s := &largeFileSite{}
	s.scene, s.cloud = onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	s.lb1 = s.machines[0]
	s.lb1.awaitOutput("the unit has its limit", "systemctl show --property MemoryMax buoy", fmt.Sprint(256<<20))
	pid := strings.TrimSpace(s.lb1.run("systemctl show --value --property MainPID buoy"))
	s.daemon = proc.Process(fmt.Sprintf("/proc/%d/root/proc/%s", s.lb1.systemd.PID(), pid))
	s.smallFile, s.smallMemory = s.lb1.run("cat "+haproxyFile), s.readMemory("VmRSS")
	return s
}

// readMemory returns a field of the status of lb1's daemon, in MB. It includes the program, and works on hosts whose
// control groups do not count memory. It ends the test if the daemon has been replaced.
func (s *largeFileSite) readMemory(field string) int {
	s.t.Helper()
	size, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(s.daemon.Status(field), "kB")))
	s.lb1.must(err)
	return size * 1024 / 1_000_000
}

// writeFile replaces lb1's haproxy.cfg. It does not reload HAProxy, which could not load every shape.
func (s *largeFileSite) writeFile(text string) {
	s.t.Helper()
	s.lb1.writeFile("/root/next.cfg", text)
	s.lb1.run("install -m 644 next.cfg " + haproxyFile + ".new; mv " + haproxyFile + ".new " + haproxyFile)
}

// awaitWatching removes the monitor-uri from a file of this shape, and waits for the warning. Then it restores the
// line, and waits until the warning is gone. So the daemon has parsed the file twice.
func (s *largeFileSite) awaitWatching(shape testutil.ConfigShape) {
	s.t.Helper()
	large := shape.Generate(largeFileSize)
	s.writeFile(strings.ReplaceAll(s.smallFile, "monitor-uri", "# monitor-uri") + large)
	s.lb1.run("buoy reload") // The daemon then looks at once.
	s.lb1.awaitFindingCode(view.HealthWarning, view.HAProxyLines, s.lb1)
	s.writeFile(s.smallFile + large)
	s.lb1.awaitStatus("the warning is gone", func(v view.Status) bool {
		return !slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return f.Code == view.HAProxyLines })
	})
}

// checkMemory waits until the daemon has returned its memory, and checks its peak so far.
func (s *largeFileSite) checkMemory(when string) {
	s.t.Helper()
	testutil.Eventually(s.t, when+": the memory is returned", func() bool {
		return s.readMemory("VmRSS") <= s.smallMemory+maxMemoryAtRest
	})
	peak := s.readMemory("VmHWM")
	s.t.Logf("%s: %d MB, and %d MB with a small file; the peak is %d MB",
		when, s.readMemory("VmRSS"), s.smallMemory, peak)
	if peak >= maxPeakMemory {
		s.t.Errorf("%s: the peak is too high", when)
	}
}

// killHAProxy kills lb1's HAProxy for good, and returns how long it takes until the cloud is asked to move the address.
// With duringParse, it first changes haproxy.cfg, and waits until the daemon's memory shows that it has read the text.
func (s *largeFileSite) killHAProxy(duringParse bool) time.Duration {
	s.t.Helper()
	s.lb1.run(unitWith("haproxy", "Restart=no"))
	master, worker := s.lb1.haproxy("--oldest"), s.lb1.haproxy("--newest")
	if duringParse {
		atRest := s.readMemory("VmRSS")
		s.lb1.run("touch " + haproxyFile)
		deadline := time.Now().Add(waitLimit)
		for ; s.readMemory("VmRSS") < atRest+20; time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				s.t.Fatal("the daemon does not read the file")
			}
		}
	}
	killed := time.Now()
	s.lb1.must(syscall.Kill(worker, syscall.SIGKILL))
	syscall.Kill(master, syscall.SIGKILL) // It may have ended with its worker.
	s.awaitServedBy("lb2", "lb3")
	return s.cloud.Writes(killed)[0].Arrived.Sub(killed)
}

// measureDoctor logs the last sample of what `buoy doctor` costs on lb1, without the `haproxy -c` that it runs.
func (s *largeFileSite) measureDoctor(what string) {
	s.t.Helper()
	s.t.Logf("%s: buoy doctor uses %s", what, s.lb1.run(`buoy doctor >/dev/null 2>&1 &
		while awk '/^VmHWM/ {peak = $2} /^[0-9]/ && peak {printf "%.1f s and %d MB\n", ($14+$15)/100, peak*1024/1e6}' \
			/proc/$!/status /proc/$!/stat 2>/dev/null; do sleep 0.05; done | tail -n 1`))
}

// TestLargeFile gives the daemon a haproxy.cfg near the limit, under the unit's MemoryMax.
func TestLargeFile(t *testing.T) {
	s := installLargeFileSite(t)
	for _, shape := range slices.Backward(testutil.ConfigShapes) {
		s.awaitWatching(shape)
		s.checkMemory(shape.Name)
	}

	s.lb1.addFrontend("shop", ":8443") // This reloads HAProxy with the redirects.
	s.lb1.awaitFindingUntil(time.Now().Add(3*time.Minute), view.PortMissing, s.machines[1])
	s.checkMemory("after a reload")

	t.Logf("during a parse, the cloud is asked %v after HAProxy's death", s.killHAProxy(true))
	s.checkMemory("after a failover")
}

// TestFiguresOfLargeFile measures what a large haproxy.cfg costs the holder.
func TestFiguresOfLargeFile(t *testing.T) {
	requireMeasuring(t)
	s := installLargeFileSite(t)
	measureRest := func(what string) {
		before, most := s.lb1.readDaemonTime(), 0
		const seconds = 60
		for range seconds {
			time.Sleep(time.Second)
			most = max(most, s.readMemory("VmRSS"))
		}
		percent := 100 * (s.lb1.readDaemonTime() - before).Seconds() / seconds
		t.Logf("%s: at rest %.2f %% of a core, and at most %d MB; the peak is %d MB",
			what, percent, most, s.readMemory("VmHWM"))
		if percent >= maxPercentAtRest || most > s.smallMemory+maxMemoryAtRest {
			t.Errorf("%s: that is too much", what)
		}
	}
	measureRest("a small file")
	for _, shape := range testutil.ConfigShapes[:2] {
		s.writeFile(s.smallFile + shape.Generate(largeFileSize))
		before := s.lb1.readDaemonTime()
		s.lb1.run("systemctl reload haproxy")
		time.Sleep(30 * time.Second)
		t.Logf("%s: the daemon uses %v in the 30 s after a reload", shape.Name, s.lb1.readDaemonTime()-before)
		measureRest(shape.Name)
		s.measureDoctor(shape.Name)
	}
	s.writeFile(s.smallFile + testutil.ConfigShapes[0].Generate(largeFileSize))
	s.lb1.run("systemctl reload haproxy")
	time.Sleep(20 * time.Second)

	times := map[bool][]time.Duration{}
	for i := range 10 {
		duringParse := i%2 == 1
		times[duringParse] = append(times[duringParse], s.killHAProxy(duringParse).Round(time.Millisecond))
		s.lb1.run("systemctl start haproxy")
		s.lb1.awaitOutput("lb1 gets the address back", "buoy transfer lb1 && echo moved", "moved")
		s.awaitServedBy("lb1")
		time.Sleep(5 * time.Second)
	}
	t.Logf("after HAProxy's death, the cloud is asked in %v; during a parse, in %v", times[false], times[true])
	s.checkMemory("in the end")
}
