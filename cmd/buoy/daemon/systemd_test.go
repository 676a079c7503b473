package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/test/testutil"
)

// manager simulates the service manager. It returns the messages received so far.
func manager(t *testing.T) (messages func() []string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() (all []string) {
		buf := make([]byte, 1024)
		for {
			// Messages arrive at once, so there is no need to wait.
			if err := c.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			n, err := c.Read(buf)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return all
			}
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, string(buf[:n]))
		}
	}
}

// The watchdog is notified again and again, until the context ends.
func TestNotifyWatchdog(t *testing.T) {
	messages := manager(t)
	t.Setenv("WATCHDOG_USEC", "300000")
	t.Setenv("WATCHDOG_PID", "")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); notifyWatchdog(ctx, hclog.NewNullLogger()) }()
	var got []string
	testutil.Eventually(t, "two messages", func() bool {
		got = append(got, messages()...)
		return len(got) >= 2
	})
	cancel()
	<-done
	if !slices.Equal(got[:2], []string{"WATCHDOG=1", "WATCHDOG=1"}) {
		t.Errorf("got %q, want watchdog messages", got)
	}
}

// A daemon waits for the network, reports that, and continues when the network is up.
func TestWaitNetwork(t *testing.T) {
	messages := manager(t)
	var log bytes.Buffer
	attempts := 0
	err := waitForNetwork(t.Context(), hclog.New(&hclog.LoggerOptions{Output: &log}), func() error {
		if attempts++; attempts < 3 {
			return &wiring.NotYetError{Err: errors.New("no such address")}
		}
		return nil
	})
	if err != nil || attempts != 3 {
		t.Errorf("%v after %d attempts, want success after 3", err, attempts)
	}
	if n := strings.Count(log.String(), "no such address"); n != 1 {
		t.Errorf("logged %d times, want once:\n%s", n, &log)
	}
	const waiting = "STATUS=waiting for the network: no such address\nEXTEND_TIMEOUT_USEC=30000000"
	if got := messages(); !slices.Equal(got, []string{waiting, waiting, "STATUS="}) {
		t.Errorf("got %q", got)
	}

	ctx, cancel := context.WithCancel(t.Context())
	err = waitForNetwork(ctx, hclog.NewNullLogger(), func() error { cancel(); return &wiring.NotYetError{Err: errors.New("never")} })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("asked to end it returned %v", err)
	}
	mistake := errors.New("port in use")
	if err = waitForNetwork(t.Context(), hclog.NewNullLogger(), func() error { return mistake }); !errors.Is(err, mistake) {
		t.Errorf("a mistake became %v", err)
	}
}

// TestWaitNetworkReminds: whoever looks at the newest lines of the log sees what a daemon has been waiting for.
func TestWaitNetworkReminds(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "none"))
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute-time.Second)
		defer cancel()
		_ = waitForNetwork(ctx, hclog.New(&hclog.LoggerOptions{Output: &log}), func() error {
			return &wiring.NotYetError{Err: errors.New("no such address")}
		})
		if n := strings.Count(log.String(), "no such address\"\n"); n != 10 {
			t.Errorf("logged %d times in ten minutes", n)
		}
	})
}

func TestJournalWriter(t *testing.T) {
	var out bytes.Buffer
	w := journalWriter{&out}
	log := hclog.New(&hclog.LoggerOptions{Name: "buoy", Output: w, DisableTime: true, Level: hclog.Debug})
	log.Info("running", "node", "lb1")
	log.Warn("odd")
	log.Error("two", "lines", "a\nb")
	log.Debug("small")
	fmt.Fprintln(w, "buoy: listen")
	const want = `<6>[INFO]  buoy: running: node=lb1
<4>[WARN]  buoy: odd
<3>[ERROR] buoy: two:
<3>  lines=
<3>  | a
<3>  | b
<3>  
<7>[DEBUG] buoy: small
<3>buoy: listen
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

// The journal's format is used only if the journal reads standard error.
func TestLoggerOffTheJournal(t *testing.T) {
	t.Setenv("JOURNAL_STREAM", "1:2")
	var out bytes.Buffer
	newLogger(config.Log{Level: "info", Format: "text"}, &out, &logLevel{}).Info("running")
	if !regexp.MustCompile(`^\d{4}-\d\d-\d\d `).Match(out.Bytes()) {
		t.Errorf("got %q, want a time and no priority", &out)
	}
}
