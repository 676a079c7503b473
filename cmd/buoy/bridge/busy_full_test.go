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
	s := newSite(t)
	s.waitAnswer(web, "lb1 "+clientIPv4)
	for range 16 { // other programs on the machine
		s.start(s.lb1, exec.Command("sh", "-c", "while :; do :; done"))
	}
	s.keepHAProxyBusy()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.haproxy["lb1"].process.Process.Pid))
	s.must(err)
	for _, thread := range threads { // HAProxy now gets hardly any processor time.
		id, _ := strconv.Atoi(thread.Name())
		s.must(syscall.Setpriority(syscall.PRIO_PROCESS, id, 19))
	}
	s.keepHAProxyBusy()
	if log := s.log.String(); strings.Contains(log, "bridge on") {
		t.Error("the bridge took its clients away")
	}
}

// keepHAProxyBusy sends as many requests as HAProxy answers, for some seconds.
func (s *site) keepHAProxyBusy() {
	const clients = 32
	end := time.Now().Add(5 * time.Second)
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
}
