package examples

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/test/testutil"
)

// replaced returns the text of an example with other addresses and paths.
func replaced(t *testing.T, path string, pairs ...string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(string(text), pairs[i]) {
			t.Fatalf("%s has no %q", path, pairs[i])
		}
	}
	return strings.NewReplacer(pairs...).Replace(string(text))
}

// TestNginx runs nginx as in nginx.conf, and checks it as nginx.yaml says, while its servers and itself fail.
func TestNginx(t *testing.T) {
	testutil.Slow(t)
	program := lookPath(t, "nginx")
	dir := t.TempDir()
	pidFile, site, health := filepath.Join(dir, "pid"), testutil.FreePort(t).String(), testutil.FreePort(t).String()
	app, gone := testutil.FreePort(t).String(), testutil.FreePort(t).String()

	part := replaced(t, "nginx.conf", "listen 80;", "listen "+site+";", "127.0.0.1:8081", health,
		"10.114.0.11:8080", app, "10.114.0.12:8080", gone)
	whole := "daemon off; pid " + pidFile + "; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		whole += fmt.Sprintf("%s_temp_path %s/%[1]s;\n", kind, dir)
	}
	file := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(file, []byte(whole+part+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Parse("nginx.yaml", []byte(replaced(t, "nginx.yaml", "/run/nginx.pid", pidFile, "127.0.0.1:8081", health)))
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var log testutil.Buffer
	cmd := exec.CommandContext(ctx, program, "-e", "stderr", "-c", file)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	defer func() { cancel(); <-ended }()

	// until repeats the checks until they have these results.
	until := func(when string, process, site healthcheck.State, output string) {
		t.Helper()
		want := fmt.Sprint(process, site)
		testutil.Eventually(t, when, func(ctx context.Context) error {
			var states []any
			var text string
			for _, c := range cfg.Checks {
				one, cancel := context.WithTimeout(ctx, 10*time.Second) // the machine may be busy
				r := wiring.Checker(c, nil).Check(one)
				cancel()
				states, text = append(states, r.State), r.Output
			}
			if fmt.Sprint(states...) != want || !strings.Contains(text, output) {
				return fmt.Errorf("states %v, %q; want %s, %q\n%s", states, text, want, output, &log)
			}
			return nil
		})
	}
	until("no server listens", healthcheck.Healthy, healthcheck.SoftFailure, "no backends: GET http://"+health+"/buoy-health: status 502")
	silent, err := net.Listen("tcp", app)
	if err != nil {
		t.Fatal(err)
	}
	until("a server hangs", healthcheck.Healthy, healthcheck.SoftFailure, "status 504")
	silent.Close()
	l, err := net.Listen("tcp", app)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	resp, err := http.Get("http://" + site + "/")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("a client gets status %d: the checks have made nginx avoid the servers", resp.StatusCode)
	}
	until("all is well", healthcheck.Healthy, healthcheck.Healthy, "status 200")
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	until("nginx has ended", healthcheck.HardFailure, healthcheck.HardFailure, "refused")
}
