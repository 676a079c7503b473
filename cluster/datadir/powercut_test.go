package datadir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// These tests simulate a power cut while raft writes to an ext4 image. The writing process is stopped, and the image is
// copied without the data that the kernel has not written yet. The copy must open without repair and contain everything
// that was acknowledged. Drives that lose acknowledged writes are not covered.

const (
	powerMode = "BUOY_TEST_POWER" // what the writing process does; unset in the test itself
	powerDir  = "BUOY_TEST_POWER_DIR"
	powerAcks = "BUOY_TEST_POWER_ACKS"

	firstStartMode, noSyncMode = "first start", "no sync"
)

func TestSimPowerCut(t *testing.T) {
	testutil.Slow(t)
	if !withMounts(t) {
		return
	}
	for mode, cuts := range map[string]int{firstStartMode: 8, "log and snapshots": 10} {
		t.Run(mode, func(t *testing.T) {
			w := startWriter(t, mode)
			for range cuts {
				if acked, err := w.cut(t); err != nil {
					t.Errorf("after %q was acknowledged: %v", acked, err)
				}
			}
		})
	}
	t.Run(noSyncMode, func(t *testing.T) { // must lose data, or the simulation does not work
		w := startWriter(t, noSyncMode)
		for range 20 {
			if acked, err := w.cut(t); err != nil {
				t.Logf("after %q was acknowledged: %v", acked, err)
				return
			}
		}
		t.Error("20 power cuts without fsync lost no data")
	})
}

// writer is a process that writes to its own disk image.
type writer struct {
	cmd               *exec.Cmd
	mode, image, acks string
}

func startWriter(t *testing.T, mode string) *writer {
	t.Helper()
	memory := mounted(t, "tmpfs", "size=64m") // faster than a busy disk
	w := &writer{mode: mode, image: filepath.Join(memory, "image"), acks: filepath.Join(memory, "acks")}
	if err := os.WriteFile(w.image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(w.image, 8<<20); err != nil {
		t.Fatal(err)
	}
	// The kernel must not write in the background, or the copy could mix two states of the disk.
	command(t, "mkfs.ext4", "-q", "-b", "1024", "-E", "lazy_itable_init=0,lazy_journal_init=0", w.image)
	disk := mounted(t, w.image, "loop,commit=300")
	w.cmd = exec.Command(os.Args[0], "-test.run=^TestPowerCutWriter$", "-test.timeout=5m")
	w.cmd.Env = append(os.Environ(), powerMode+"="+mode, powerDir+"="+disk, powerAcks+"="+w.acks)
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var out bytes.Buffer
	w.cmd.Stdout, w.cmd.Stderr = &out, &out
	if err := w.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = w.cmd.Process.Kill()
		_ = w.cmd.Wait()
		if t.Failed() {
			t.Logf("output of the writer:\n%s", out.String())
		}
	})
	testutil.Eventually(t, "the first acknowledgement", func() bool { return w.acked() != "" })
	return w
}

// acked returns the last acknowledged write.
func (w *writer) acked() string {
	all, _ := os.ReadFile(w.acks)
	lines := strings.Split(strings.TrimSpace(string(all)), "\n")
	return lines[len(lines)-1]
}

// cut pauses the writer at a random moment and checks a copy of its disk.
func (w *writer) cut(t *testing.T) (acked string, err error) {
	t.Helper()
	<-time.After(rand.N(40 * time.Millisecond))
	w.signal(t, syscall.SIGSTOP)
	testutil.Eventually(t, "the writer to stop", w.checkStopped)
	acked = w.acked()
	var disk []byte
	testutil.Eventually(t, "the disk to be at rest", func() bool {
		before := disk
		disk, err = os.ReadFile(w.image)
		return err == nil && bytes.Equal(before, disk)
	})
	w.signal(t, syscall.SIGCONT)
	image := w.image + ".copy"
	_ = os.Remove(image) // the previous copy may still be mounted
	if err := os.WriteFile(image, disk, 0o600); err != nil {
		t.Fatal(err)
	}
	after := mounted(t, image, "loop")
	defer func() { _ = syscall.Unmount(after, syscall.MNT_DETACH) }()
	if w.mode == firstStartMode {
		return acked, checkFirstStart(after, acked)
	}
	return acked, checkLogAndSnapshots(after, acked)
}

func (w *writer) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := w.cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// checkStopped returns an error unless all threads have stopped. A thread that waits for the disk stops later.
func (w *writer) checkStopped(context.Context) error {
	threads := proc.Of(w.cmd.Process.Pid).Threads()
	for _, thread := range threads {
		if state := thread.Status("State"); !strings.HasPrefix(state, "T") {
			return fmt.Errorf("thread %d has the state %q, in %s", thread.ID(), state, thread.Read("stack"))
		}
	}
	if len(threads) == 0 {
		return errors.New("it has no threads")
	}
	return nil
}

// TestPowerCutWriter is the process that writes for TestSimPowerCut.
func TestPowerCutWriter(t *testing.T) {
	testutil.Slow(t)
	mode, dir := os.Getenv(powerMode), os.Getenv(powerDir)
	if mode == "" {
		t.Skip("run by TestSimPowerCut")
	}
	acks, err := os.OpenFile(os.Getenv(powerAcks), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if mode == firstStartMode {
		writeFirstStarts(t, dir, acks)
	}
	noSync = mode == noSyncMode
	writeLogAndSnapshots(t, dir, acks)
}

// writeFirstStarts creates one data directory after another, each with a new parent.
func writeFirstStarts(t *testing.T, dir string, acks *os.File) {
	for i := 0; ; i++ {
		d := openDir(t, filepath.Join(dir, fmt.Sprint(i), "data"))
		fmt.Fprintln(acks, i, d.ServerID())
		closeDir(t, d)
		if err := os.RemoveAll(filepath.Join(dir, fmt.Sprint(i-1))); err != nil {
			t.Fatal(err)
		}
	}
}

// checkFirstStart opens the last acknowledged directory and the one after it, which may be incomplete.
func checkFirstStart(dir, acked string) error {
	var i int
	var id string
	if _, err := fmt.Sscan(acked, &i, &id); err != nil {
		return err
	}
	d, err := Open(filepath.Join(dir, fmt.Sprint(i), "data"), "web", "lb1")
	if err != nil {
		return err
	}
	if d.ServerID() != id {
		err = fmt.Errorf("ServerID %s, was %s", d.ServerID(), id)
	}
	next, nextErr := Open(filepath.Join(dir, fmt.Sprint(i+1), "data"), "web", "lb1")
	if nextErr == nil {
		nextErr = next.Close()
	}
	return errors.Join(err, d.Close(), nextErr)
}

// writeLogAndSnapshots runs a raft node that writes log entries and truncates its log by snapshots.
func writeLogAndSnapshots(t *testing.T, dir string, acks *os.File) {
	d := openDir(t, filepath.Join(dir, "data"))
	address, trans := raft.NewInmemTransport("")
	c := raft.DefaultConfig()
	c.LocalID, c.LogLevel, c.TrailingLogs = raft.ServerID(d.ServerID()), "ERROR", 3
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 100*time.Millisecond, 100*time.Millisecond, 100*time.Millisecond
	r, err := raft.NewRaft(c, fsm.New(), d.Logs, d.Stable, d.Snapshots, trans)
	if err != nil {
		t.Fatal(err)
	}
	alone := raft.Configuration{Servers: []raft.Server{{ID: c.LocalID, Address: address}}}
	if err := r.BootstrapCluster(alone).Error(); err != nil {
		t.Fatal(err)
	}
	for i := 1; ; i++ {
		data, err := fsm.Command{Transition: &fsm.Transition{To: "written", Term: uint64(i)}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if r.Apply(data, 0).Error() != nil {
			continue // not acknowledged: the node is not the leader, or was paused for too long
		}
		fmt.Fprintln(acks, i)
		if i%8 == 0 && !noSync { // snapshots are always synced
			if err := r.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func checkLogAndSnapshots(dir, acked string) error {
	var want, have uint64
	if _, err := fmt.Sscan(acked, &want); err != nil {
		return err
	}
	d, err := Open(filepath.Join(dir, "data"), "web", "lb1")
	if err != nil {
		return err
	}
	state, _, err := stateOn(d)
	for _, move := range state.Transitions {
		if move.To == "written" {
			have = move.Term
		}
	}
	if err == nil && (have < want) {
		err = fmt.Errorf("the last entry is %d", have)
	}
	return errors.Join(err, d.Close())
}
