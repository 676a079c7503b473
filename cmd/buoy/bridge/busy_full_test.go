//go:build full

package bridge

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestE2EABusyHAProxyKeepsItsClients: while HAProxy works as fast as it can, clients wait for it, and checks time out. The
// bridge must not take them away.
func TestE2EABusyHAProxyKeepsItsClients(t *testing.T) {
	newSite(t).wantNoRelayUnderLoad(5 * time.Second)
}

// TestFiguresOfAStarvedHAProxy gives HAProxy hardly any processor time, for longer than the daemon would tolerate.
func TestFiguresOfAStarvedHAProxy(t *testing.T) {
	s := newSite(t)
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.haproxy["lb1"].process.Process.Pid))
	s.must(err)
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		s.must(syscall.Setpriority(syscall.PRIO_PROCESS, id, 19))
	}
	s.wantNoRelayUnderLoad(30 * time.Second)
}

// wantNoRelayUnderLoad sends as many requests as HAProxy answers for the time d, beside other programs that use all processors.
func (s *site) wantNoRelayUnderLoad(d time.Duration) {
	s.waitAnswer(web, "lb1 "+clientIPv4)
	for range 16 {
		s.start(s.lb1, exec.Command("sh", "-c", "while :; do :; done"))
	}
	const clients = 32
	end := time.Now().Add(d)
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			_ = s.client.Do(func() error {
				for time.Now().Before(end) {
					_ = request(patience)
				}
				return nil
			})
		})
	}
	all.Wait()
	if log := s.log.String(); strings.Contains(log, "bridge on") {
		s.t.Error("the bridge took its clients away")
	}
}
