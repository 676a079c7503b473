package testutil

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// HAProxy is a single process of HAProxy.
type HAProxy struct {
	*os.Process
	Socket string // for statistics
	Stop   func() // kills it, and waits for its end
}

// HAProxyPath returns the path of the haproxy program. It also looks in the sbin directories, which are often only in root's
// PATH. If HAProxy is not installed, the test fails, because a skipped test would look like a pass.
func HAProxyPath(t testing.TB) string {
	t.Helper()
	for _, name := range []string{"haproxy", "/usr/sbin/haproxy", "/usr/local/sbin/haproxy"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("this test needs HAProxy; install it with: apt install haproxy")
	return ""
}

// quickStart is the section global with a line that keeps HAProxy from reading all root certificates of the system for its own HTTP
// client. That would take most of the time of each start, reload and `haproxy -c`.
const quickStart = "global\n  httpclient.ssl.verify none\n"

var (
	askForQuickStart sync.Once
	knowsQuickStart  bool // HAProxy before 2.6 does not.
)

// WithQuickStart returns a haproxy.cfg with one more line at the beginning of its section global, which makes HAProxy start faster.
func WithQuickStart(t testing.TB, config string) string {
	t.Helper()
	program := HAProxyPath(t)
	askForQuickStart.Do(func() {
		check := exec.CommandContext(t.Context(), program, "-c", "-f", "/dev/stdin")
		check.Stdin = strings.NewReader(quickStart + "frontend www\n  bind 127.0.0.1:80\n")
		knowsQuickStart = check.Run() == nil
	})
	if !knowsQuickStart {
		return config
	}
	return strings.Replace(config, "global\n", quickStart, 1)
}

// StartHAProxy starts HAProxy with a stats socket of this level and the sections in config, and waits until it serves. It
// runs until the test ends.
func StartHAProxy(t testing.TB, level, config string) HAProxy {
	t.Helper()
	dir, err := os.MkdirTemp("", "haproxy") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	file, socket := filepath.Join(dir, "haproxy.cfg"), filepath.Join(dir, "sock")
	config = WithQuickStart(t, "global\n stats socket "+socket+" level "+level+"\n"+config)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), HAProxyPath(t), "-db", "-f", file)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	t.Cleanup(stop)
	AwaitHAProxy(t, socket)
	return HAProxy{cmd.Process, socket, stop}
}

// AwaitHAProxy waits until HAProxy answers on its stats socket. Waiting for a port is not enough: HAProxy opens its ports one by
// one, and answers only when all are open.
func AwaitHAProxy(t testing.TB, socket string) {
	t.Helper()
	Eventually(t, "HAProxy to start", func(ctx context.Context) error { return askHAProxy(ctx, socket) })
}

func askHAProxy(ctx context.Context, socket string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, "show info\n"); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
