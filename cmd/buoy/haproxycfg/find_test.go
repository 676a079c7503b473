package haproxycfg

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// write makes the files, by name, in a new folder.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestArguments: the files are those of the process, and a test of them gets its other arguments.
func TestArguments(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"-Ws -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid -S /run/master.sock": "/etc/haproxy/haproxy.cfg; -C / -Ws -S /run/master.sock",
		"-sf 12 13 -x sockpair@4 -W -f a.cfg -L lb1":                              "/a.cfg; -C / -W -L lb1",
		"-D -C /srv -f a.cfg -f conf.d -n 100":                                    "/srv/a.cfg /srv/conf.d; -C /srv -n 100",
		"-W -- a.cfg /b.cfg":                                                      "/a.cfg /b.cfg; -C / -W",
		"-db -f /usr/local/etc/haproxy/haproxy.cfg -st 7":                         "/usr/local/etc/haproxy/haproxy.cfg; -C /",
	} {
		r := new(Running)
		files := r.parseArguments(strings.Fields(line), "/")
		if got := strings.Join(files, " ") + "; " + strings.Join(r.checkArgs, " "); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

// TestSockets: only Unix sockets count, and only those of the process itself.
func TestSockets(t *testing.T) {
	t.Parallel()
	r := &Running{content: `global
  stats socket ipv4@127.0.0.1:9999 level admin
  stats socket unix@/run/a.sock mode 600
  stats socket "/run/$NAME.sock" # stats socket /run/c.sock
  #stats socket /run/d.sock
frontend www
  stats socket /run/e.sock
`, env: []string{"NAME=b"}}
	if got := strings.Join(r.Sockets(), " "); got != "/run/a.sock /run/b.sock" {
		t.Errorf("%s", got)
	}
}

// TestLoad: one file with text can be changed, also if HAProxy reads an empty folder besides.
func TestLoad(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{
		"haproxy.cfg": "global\n", "empty/note": "x", "empty/.a.cfg": "x", "one/a.cfg": "global\n", "two/a.cfg": "defaults\n", "two/b.cfg": "frontend a\n",
	})
	if err := os.Symlink("haproxy.cfg", filepath.Join(dir, "link.cfg")); err != nil {
		t.Fatal(err)
	}
	for paths, want := range map[string]string{
		"haproxy.cfg":       "haproxy.cfg",
		"haproxy.cfg empty": "haproxy.cfg",
		"one":               "one/a.cfg",
		"two":               "two/a.cfg: HAProxy reads several files",
		"haproxy.cfg one":   "haproxy.cfg: HAProxy reads several files",
		"link.cfg":          "link.cfg: DIR/link.cfg is a link",
		"empty":             "name no configuration file",
		"none":              "no such file",
	} {
		r := new(Running)
		var all []string
		for p := range strings.FieldsSeq(paths) {
			all = append(all, filepath.Join(dir, p))
		}
		got := ""
		if err := r.loadFiles(all); err != nil {
			got = err.Error()
		} else if got = strings.TrimPrefix(r.Path, dir+"/"); r.manualReason != "" {
			got += ": " + r.manualReason
		}
		if !strings.Contains(got, strings.ReplaceAll(want, "DIR", dir)) || (!strings.Contains(want, ":") && r.manualReason != "") {
			t.Errorf("%s: %s, want %s", paths, got, want)
		}
	}
}

// TestUnknownVariables: without the environment of the process, only a file that does not need it can be judged.
func TestUnknownVariables(t *testing.T) {
	t.Parallel()
	for bind, known := range map[string]bool{"10.114.0.2:80": true, `"${PRIVATE}:80"`: false} {
		dir := write(t, map[string]string{"haproxy.cfg": "frontend www\n  bind " + bind + "\n"})
		process := write(t, map[string]string{"cmdline": "haproxy\x00-f\x00" + dir + "/haproxy.cfg\x00"})
		if _, err := newRunning([]proc.Process{proc.Process(process)}); (err == nil) != known {
			t.Errorf("%s: %v", bind, err)
		}
	}
}

// TestFind: it finds the master among other processes, and the variables that its file may use.
func TestFind(t *testing.T) {
	t.Parallel()
	s := start(t, www)
	all := []proc.Process{"/proc/self", proc.Of(s.PID)}
	testutil.Eventually(t, "the start of the worker", func() bool {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", s.PID))
		for child := range strings.FieldsSeq(string(children)) {
			all = append(all, proc.Process("/proc/"+child))
		}
		return len(all) > 2
	})
	r, err := findAmong(all)
	if err != nil || r.PID != s.process.Pid || r.Path != s.Path || r.manualReason != "" {
		t.Fatalf("found another one (%v)", err) // without r, which has the environment
	}
	for _, v := range r.env {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "HAPROXY_") {
			t.Errorf("%s is HAProxy's own", name)
		}
	}
	if r, err := FindByPID(all[2].ID()); err != nil || r.PID != s.process.Pid || r.manualReason != "" {
		t.Errorf("the worker's master is not found (%v)", err)
	}
	if _, err := FindByPID(os.Getpid()); !errors.Is(err, ErrContainer) {
		t.Errorf("the number of another program: %v", err)
	}
	if _, err := findAmong(all[:1]); !errors.Is(err, ErrNone) {
		t.Errorf("without HAProxy: %v", err)
	}
	if r, err := findAmong([]proc.Process{all[1], proc.Of(start(t, www).PID)}); err != nil || !strings.Contains(r.manualReason, "several HAProxys run here") {
		t.Errorf("two of them: no reason to refuse (%v)", err)
	}
}
