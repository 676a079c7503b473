package healthcheck

import (
	"bufio"
	"context"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// TestDeadBehindAPublishedPort imitates Docker's proxy, which accepts and closes each connection while the container is down.
func TestDeadBehindAPublishedPort(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var proxy sync.WaitGroup
	defer proxy.Wait()
	defer listener.Close()
	proxy.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = bufio.NewReader(conn).ReadByte() // It reads the whole request, so the connection ends without a reset.
			conn.Close()
		}
	})
	check := NewHAProxy(filepath.Join(t.TempDir(), "admin.sock"), "http://"+listener.Addr().String()+"/buoy-health", 0)
	check.MonitorOptional, check.processName = TolerateAll, "no-such-program"
	defer check.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if r := check.Check(ctx); r.State != HardFailure {
		t.Errorf("got %+v, want a hard failure", r)
	}
}
