package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// asUser runs f on a thread without root's right to open any file. Without
// root there is nothing to give up.
func asUser(t *testing.T, f func()) {
	t.Helper()
	if os.Geteuid() != 0 {
		f()
		return
	}
	runtime.LockOSThread() // capabilities belong to the thread
	defer runtime.UnlockOSThread()
	hdr := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var have, less [2]unix.CapUserData
	if err := unix.Capget(&hdr, &have[0]); err != nil {
		t.Fatal(err)
	}
	for i, c := range have {
		less[i].Permitted, less[i].Inheritable = c.Permitted, c.Inheritable
	}
	if err := unix.Capset(&hdr, &less[0]); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Capset(&hdr, &have[0]); err != nil {
			t.Error(err)
		}
	}()
	f()
}

func within(t testing.TB, d time.Duration, c Checker) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return c.Check(ctx)
}

func TestHTTP(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(204) })
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/ok", http.StatusFound) })
	mux.HandleFunc("/big", func(w http.ResponseWriter, _ *http.Request) {
		for range 100 {
			_, _ = w.Write(make([]byte, 64<<10))
		}
	})
	mux.HandleFunc("/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	srv := httptest.NewServer(mux)
	defer srv.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	mute, err := net.Listen("tcp", "127.0.0.1:0") // accepts (the kernel does), never answers
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()

	for _, c := range []struct {
		name, url string
		status    []int
		timeout   time.Duration
		want      State
		output    string
	}{
		{"2xx", srv.URL + "/ok", nil, 5 * time.Second, Healthy, "status 204"},
		{"a redirect is not followed", srv.URL + "/moved", nil, 5 * time.Second, HardFailure, "status 302"},
		{"a redirect may be wanted", srv.URL + "/moved", []int{301, 302}, 5 * time.Second, Healthy, "status 302"},
		{"not found", srv.URL + "/none", nil, 5 * time.Second, HardFailure, "status 404"},
		{"an endless body is cut", srv.URL + "/big", nil, 5 * time.Second, Healthy, "status 200"},
		{"slow", srv.URL + "/slow", nil, 30 * time.Millisecond, HardFailure, "no answer within the timeout"},
		{"mute", "http://" + mute.Addr().String(), nil, 30 * time.Millisecond, HardFailure, "no answer within the timeout"},
		{"closed", closed.URL, nil, 5 * time.Second, HardFailure, "connection refused"},
	} {
		r := within(t, c.timeout, &HTTP{URL: c.url, Status: c.status})
		if r.State != c.want || !strings.Contains(r.Output, c.output) || r.TimedOut != strings.Contains(c.output, "timeout") {
			t.Errorf("%s: %+v, want %v %q", c.name, r, c.want, c.output)
		}
	}
}

// TestDialEndsWithItsRequest: TestMain finds a dial that continues, which would take two minutes.
func TestDialEndsWithItsRequest(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, 0); err != nil { // room for one connection
		t.Fatal(err)
	}
	own, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprintf("127.0.0.1:%d", own.(*unix.SockaddrInet4).Port)
	waiting, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()
	if r := within(t, 50*time.Millisecond, &HTTP{URL: "http://" + address}); r.Cause != "no answer" {
		t.Errorf("got %+v, want no answer", r)
	}
}

func TestTCP(t *testing.T) {
	address := testutil.FreePort(t).String()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if r := within(t, 5*time.Second, &TCP{Address: address}); r.State != Healthy {
		t.Errorf("listening: %+v", r)
	}
	l.Close()
	if r := within(t, 5*time.Second, &TCP{Address: address}); r.State != HardFailure || !strings.Contains(r.Output, "refused") {
		t.Errorf("closed: %+v", r)
	}
}

// TestChecksReachNoServer: a database behind HAProxy refuses a machine that has often connected without a login.
func TestChecksReachNoServer(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	h := startHAProxy(t, "frontend www\nlisten db\n  mode tcp\n  bind OTHER\n  server db "+l.Addr().String(), "-db")
	haproxy := NewHAProxy(h.socket, "tcp://"+h.other, 0)
	defer haproxy.Close()
	for range 20 {
		for _, c := range []Checker{&TCP{Address: h.other}, haproxy} {
			if r := within(t, 5*time.Second, c); r.State != Healthy {
				t.Errorf("%T: %+v", c, r)
			}
		}
	}
	client, err := net.Dial("tcp", h.other)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const login = "login"
	if _, err := io.WriteString(client, login); err != nil {
		t.Fatal(err)
	}
	first, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if got, err := io.ReadAll(io.LimitReader(first, int64(len(login)))); string(got) != login {
		t.Errorf("the first connection was not that of the client: %q, %v", got, err)
	}
}

func TestCommandResults(t *testing.T) {
	plain := filepath.Join(t.TempDir(), "plain")
	if err := os.WriteFile(plain, []byte("true\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		argv   []string
		want   State
		output string
	}{
		{"exit 0", []string{"sh", "-c", "echo all well"}, Healthy, "all well"},
		{"exit 3", []string{"sh", "-c", "echo sick >&2; exit 3"}, HardFailure, "sh: exit status 3: sick"},
		{"killed", []string{"sh", "-c", "kill -9 $$"}, HardFailure, "sh: signal: killed"},
		{"missing", []string{"/nonexistent/check"}, HardFailure, "/nonexistent/check cannot be run: "},
		{"no #! line", []string{plain}, HardFailure, plain + ` does not begin with "#!", so it cannot be started; write `},
		{"a child keeps the output open", []string{"sh", "-c", "sleep 1 & echo left one"}, Healthy, "left one"},
		{"no standard input", []string{"sh", "-c", "read x && exit 1; exit 0"}, Healthy, ""},
		{"endless output", []string{"sh", "-c", "yes x | head -c 1000000 | tr '\\n' ' '"}, Healthy, strings.Repeat("x ", 100)},
		{"a secret", []string{"sh", "-c", "echo token=hush refused; exit 1"}, HardFailure, "sh: exit status 1: token=[redacted] refused"},
		{"control characters", []string{"printf", "a\\033[31mb\\r\\nc"}, Healthy, "a [31mb"},
	} {
		r := within(t, 20*time.Second, NewCommand(c.argv))
		out := formatOneLine(r.Output)
		if r.State != c.want || !strings.HasPrefix(out, c.output) || len(out) > maxOutput {
			t.Errorf("%s: %v %q, want %v %q", c.name, r.State, out, c.want, c.output)
		}
	}
}

// TestCommandGetsNoProxy: the daemon has one for the cloud's API, which refuses the private addresses of this machine.
func TestCommandGetsNoProxy(t *testing.T) {
	t.Setenv("KEPT", "yes")
	for _, name := range []string{"http_proxy", "https_proxy", "all_proxy", "no_proxy"} {
		t.Setenv(name, "proxy.example:3128")
		t.Setenv(strings.ToUpper(name), "proxy.example:3128")
	}
	// A check keeps only the beginning of the output, and the whole environment may be longer.
	r := within(t, 20*time.Second, NewCommand([]string{"sh", "-c", "env | grep -e ^KEPT= -e proxy.example"}))
	if r.State != Healthy || !strings.Contains(r.Output, "KEPT=yes") || strings.Contains(r.Output, "proxy.example") {
		t.Errorf("%+v", r)
	}
}

// A script and the program that it started end together at the timeout.
func TestCommandTimeoutKillsTheGroup(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	c := NewCommand([]string{"sh", "-c", "sh -c 'trap \"\" TERM; echo $$ > " + pidFile + "; sleep 300' & wait"})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan Result, 1)
	go func() { result <- c.Check(ctx) }()
	testutil.Eventually(t, "the grandchild has started", func() bool {
		data, _ := os.ReadFile(pidFile)
		return strings.HasSuffix(string(data), "\n")
	})
	cancel()
	if r := <-result; r.State != HardFailure || r.Cause != "timeout" || !r.TimedOut {
		t.Fatalf("got %+v", r)
	}
	data, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the grandchild, which ignores SIGTERM, has ended", func() bool {
		p := proc.Of(pid)
		return !p.Runs(p.Name())
	})
}

func TestCommandThatDoesNotEndKeepsFailing(t *testing.T) {
	c := NewCommand([]string{"sh", "-c", "trap '' TERM; while :; do sleep 0.05; done"})
	if r := within(t, 100*time.Millisecond, c); r.Cause != "timeout" {
		t.Fatalf("got %+v", r)
	}
	first := c.last.PID
	if r := within(t, 20*time.Second, c); r.State != HardFailure || r.Cause != "stuck" || !strings.Contains(r.Output, strconv.Itoa(first)) {
		t.Errorf("while it ignores SIGTERM: %+v", r)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if c.last.Running() {
		t.Error("Close returned before the program had ended")
	}
}

// TestFirstFailureIsConfirmedAtOnce: the next runs come at the interval, so that a higher fall bridges a restart.
func TestFirstFailureIsConfirmedAtOnce(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for name, c := range map[string]Checker{
		"http": &HTTP{URL: closed.URL},
		"tcp":  &TCP{Address: strings.TrimPrefix(closed.URL, "http://")},
	} {
		first, second := within(t, time.Minute, c), within(t, time.Minute, c)
		if first.State != HardFailure || first.RetryAfter != confirmDelay || second.State != HardFailure || second.RetryAfter != 0 {
			t.Errorf("%s: %+v, then %+v", name, first, second)
		}
	}
}

// sleeper starts an idle process under a name of its own. It is a copy of the shell, because the sleep of uutils does not work
// under another name.
func sleeper(t *testing.T, name string) *exec.Cmd {
	t.Helper()
	data, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o700); err != nil {
		t.Fatal(err)
	}
	var cmd *exec.Cmd
	testutil.Eventually(t, name+" has started", func() bool {
		cmd = exec.Command(path, "-c", "read line")
		if _, err := cmd.StdinPipe(); err != nil { // It stays open until Wait.
			t.Fatal(err)
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		err := cmd.Start()
		if err != nil && !errors.Is(err, syscall.ETXTBSY) { // busy: a fork elsewhere in this program has the file open
			t.Fatal(err)
		}
		return err == nil
	})
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	testutil.Eventually(t, name+" has its name", func() bool {
		return proc.Of(cmd.Process.Pid).Name() == name[:min(len(name), maxComm)]
	})
	return cmd
}

func TestProcessDeathIsAnEvent(t *testing.T) {
	name := fmt.Sprintf("bsleep-%07d-long", os.Getpid()) // more than 15 bytes
	p := NewProcess(name, "")
	defer p.Close()
	if r := p.Check(t.Context()); r.State != HardFailure || r.Certain || !strings.Contains(r.Output, name[:maxComm]) {
		t.Fatalf("before the start: %+v", r)
	}
	cmd := sleeper(t, name)
	if r := p.Check(t.Context()); r.State != Healthy || r.Output != fmt.Sprintf("process %d runs", cmd.Process.Pid) {
		t.Fatalf("running: %+v", r)
	}
	_ = cmd.Process.Kill() // and not reaped: a zombie keeps its name and is dead
	select {
	case <-p.Events():
	case <-time.After(2 * time.Minute):
		t.Fatal("no event")
	}
	if r := p.Check(t.Context()); r.State != HardFailure || !r.Certain || r.EndedAt.IsZero() {
		t.Errorf("killed: %+v, want certain", r)
	}
	sleeper(t, name)
	if r := p.Check(t.Context()); r.State != Healthy {
		t.Errorf("a new one: %+v", r)
	}
}

func TestProcessByPIDFile(t *testing.T) {
	cmd := sleeper(t, "bpidfile")
	file := filepath.Join(t.TempDir(), "pid")
	for _, c := range []struct {
		name, content, want string
		state               State
	}{
		{"", strconv.Itoa(cmd.Process.Pid) + "\n", "runs", Healthy},
		{"bpidfile", strconv.Itoa(cmd.Process.Pid), "runs", Healthy},
		{"other", strconv.Itoa(cmd.Process.Pid), `is "bpidfile", want "other"`, HardFailure},
		{"", "none", `found "none", want one number`, HardFailure},
		{"", "", `found ""`, HardFailure},
		{"", "99999999", "no process 99999999", HardFailure},
	} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		p := NewProcess(c.name, file)
		if r := p.Check(t.Context()); r.State != c.state || !strings.Contains(r.Output, c.want) {
			t.Errorf("%q in the file, name %q: %v %q, want %v %q", c.content, c.name, r.State, r.Output, c.state, c.want)
		}
		p.Close()
	}
	p := NewProcess("", file+".none")
	if r := p.Check(t.Context()); r.State != HardFailure || !strings.Contains(r.Output, file+".none") {
		t.Errorf("no file: %+v", r)
	}
}

// TestHiddenProcesses repeats itself as a user for whom /proc hides the processes of others.
func TestHiddenProcesses(t *testing.T) {
	testutil.Slow(t)
	if file := os.Getenv("BUOY_HIDDEN"); file != "" {
		checkHidden(t, file)
		return
	}
	testutil.Require(t, testutil.MakeNamespaces, testutil.GiveFilesAway, testutil.SwitchUsers)
	cmd := sleeper(t, "bhidden")
	dir, err := os.MkdirTemp("/tmp", "buoy-hidden-") // t.TempDir is closed to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"test": program, "pid": []byte(strconv.Itoa(cmd.Process.Pid))} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := `chown -R nobody "$0" && mount -t proc -o hidepid=2 proc /proc && cd "$0" &&
exec setpriv --reuid nobody --regid nogroup --clear-groups env BUOY_HIDDEN="$0/pid" ./test -test.v -test.run '^TestHiddenProcesses$'`
	out, err := exec.Command("unshare", "--mount", "sh", "-c", script, dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: TestHiddenProcesses") {
		t.Errorf("%v\n%s", err, out)
	}
}

func checkHidden(t *testing.T, pidFile string) {
	for _, c := range []struct {
		name, pidFile string
		reverse       bool
		want          State
		output        string
	}{
		{"bhidden", "", false, SoftFailure, "/proc hides the processes"},
		{"bhidden", "", true, HardFailure, "/proc hides the processes"}, // reversed, that passes
		{"bhidden", pidFile, false, SoftFailure, "/proc hides the processes"},
		{"", pidFile, false, Healthy, "runs"},
	} {
		p := NewProcess(c.name, c.pidFile)
		p.Reverse = c.reverse
		if r := p.Check(t.Context()); r.State != c.want || !strings.Contains(r.Output, c.output) {
			t.Errorf("name %q, pid file %q: %v %q, want %v %q", c.name, c.pidFile, r.State, r.Output, c.want, c.output)
		}
		p.Close()
	}
}
