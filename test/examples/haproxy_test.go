package examples

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestBuoyIsContentWithHAProxy runs HAProxy as in haproxy.cfg, behind a proxy that sends the PROXY
// protocol, and looks at it as buoy does.
func TestBuoyIsContentWithHAProxy(t *testing.T) {
	cfg, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	app := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(app.Close)
	socket := filepath.Join(t.TempDir(), "admin.sock")
	anchor, local := testutil.FreePort(t).String(), testutil.FreePort(t).String()
	here := []string{
		"    user haproxy\n", "", "    group haproxy\n", "", "group haproxy level", "level", // whoever runs the test
		"/run/haproxy/admin.sock", socket,
		"    bind 10.17.0.5:80\n", "    bind " + anchor + " accept-proxy\n",
		"    bind 10.114.0.2:80\n", "",
		"    bind 127.0.0.1:80\n", "    bind " + local + "\n",
		"option httpchk GET /\n", "\n", "10.114.0.11:8080", app.Listener.Addr().String(),
	}
	for i := 0; i < len(here); i += 2 {
		if !bytes.Contains(cfg, []byte(here[i])) {
			t.Fatalf("haproxy.cfg has no %q", here[i])
		}
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(file, []byte(strings.NewReplacer(here...).Replace(string(cfg))), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, testutil.HAProxyPath(t), "-db", "-f", file)
	var log testutil.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })

	look := func(monitor string) healthcheck.Result {
		return healthcheck.NewHAProxy(socket, fmt.Sprintf("http://%s/buoy-health", monitor), 0).Check(ctx)
	}
	testutil.Eventually(t, "HAProxy is healthy", func(context.Context) error {
		if result := look(local); result.State != healthcheck.Healthy {
			return fmt.Errorf("%+v\n%s", result, &log)
		}
		return nil
	})
	if result := look(anchor); result.State != healthcheck.HardFailure {
		t.Errorf("a look through a bind with accept-proxy: %+v; haproxy.cfg warns of it", result)
	}
}
