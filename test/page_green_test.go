package test

import (
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EStatusPageAfterLossOfQuorum kills the daemons of both standbys. For the first seconds, the former leader has
// no finding about that.
func TestE2EStatusPageAfterLossOfQuorum(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "lan")
	page := s.openPage("lb1")
	page.eval(`window.wronglyGreen = ''
		new MutationObserver(() => {
			const isGreen = document.querySelector('.headline.ok, .verdict.ok') || ` + iconColour + ` === 'green'
			const text = document.querySelector('main').textContent
			if (isGreen && /1 of 3 up|not be served/.test(text)) wronglyGreen = text
		}).observe(document, {subtree: true, attributes: true, childList: true, characterData: true})`)

	s.w.Node("lb2").KillDaemon()
	s.w.Node("lb3").KillDaemon()
	testutil.Eventually(t, "the finding that there is no quorum", func() bool {
		status, err := s.w.Node("lb1").Status(t.Context())
		check, checkErr := s.w.Node("lb1").Buoy(t.Context(), "status", "--check")
		if err == nil && status.Raft.Leader == "" && (checkErr == nil || strings.HasPrefix(check, "OK")) {
			t.Fatalf("lb1 is alone, and --check says: %s", check)
		}
		return err == nil && status.Raft.Leader == "" && !status.Electing()
	})
	page.awaitTrue("document.querySelector('.headline').textContent.includes('there is no quorum')")
	if text := page.eval("wronglyGreen"); text != "" {
		t.Errorf("the page was green: %v", text)
	}
}

// TestE2EStatusPageWithStalledDisk: a standby whose disk has stalled does not notice that the holder and leader is
// gone.
func TestE2EStatusPageWithStalledDisk(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newPageStory(t, "wan")
	lb1, lb3 := s.w.Node("lb1"), s.w.Node("lb3")
	var stalls, hasStalled atomic.Bool
	s.restartWithSlowDisk(lb3, func(proc.Process) {
		if stalls.Load() {
			hasStalled.Store(true)
			<-t.Context().Done()
		}
	})
	page := s.openPage("lb3")
	page.awaitTrue("document.querySelector('.headline').textContent.includes('Clients are served by lb1')")

	stalls.Store(true)
	s.runBuoy("lb1", "pause") // Raft on lb3 then waits for its disk, and runs no timer.
	s.runBuoy("lb1", "resume")
	testutil.Eventually(t, "the disk to stall", hasStalled.Load)
	lb1.KillDaemon()
	lb1.HAProxy.Kill()

	const doubt = "Clients may not be served"
	page.awaitTrue("document.querySelector('h1').textContent.startsWith('" + doubt + "')")
	page.awaitTrue("!document.querySelector('main .ok') && " + iconColour + " !== 'green'")
	takePictures(page, "stalled disk")
	if check, err := lb3.Buoy(t.Context(), "status", "--check"); err == nil || !strings.Contains(check, doubt) {
		t.Errorf("--check says: %s", check)
	}
}

// restartWithSlowDisk starts the daemon of node again, such that each fsync waits until hold has returned.
func (s *pageStory) restartWithSlowDisk(node *sandbox.Node, hold func(proc.Process)) {
	s.Helper()
	s.must(node.Daemon.Stop(s.Context()))
	log, err := os.OpenFile(node.LogFile(), os.O_WRONLY|os.O_APPEND, 0)
	s.must(err)
	defer log.Close()
	cmd := exec.Command(node.Binary, "--config", node.ConfigFile(), "run")
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, []string{"PATH=" + os.Getenv("PATH")}
	node.Daemon, err = sandbox.StartProcess(cmd, func() error {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return err
		}
		return testutil.InterceptFsync(testutil.ThisThread, hold)
	})
	s.must(err)
	testutil.Eventually(s.T, "the daemon to vote again", func() bool {
		status, err := node.Status(s.Context())
		own, _ := status.Own()
		return err == nil && status.IsLeadersView() && own.Voter && own.Eligible
	})
}
