package haproxycfg

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"

	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/test/testutil"
)

// cachedSite is a HAProxy that has read a small file and an empty folder. Tests add files to that folder.
type cachedSite struct {
	Cache
	t      *testing.T
	pid    int
	folder string
}

func startCachedSite(t *testing.T) *cachedSite {
	t.Helper()
	dir, err := os.MkdirTemp("", "haproxy") // t.TempDir is too long for the path of a socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s, socket := &cachedSite{t: t, folder: dir}, filepath.Join(dir, "sock")
	s.write("main", testutil.WithQuickStart(t, "global\n  stats socket "+socket+"\n"))
	cmd := exec.CommandContext(t.Context(), testutil.HAProxyPath(t), "-db", "-f", filepath.Join(dir, "main"), "-f", dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	testutil.AwaitHAProxy(t, socket)
	s.pid = cmd.Process.Pid
	return s
}

// write replaces a file by renaming, as most tools do.
func (s *cachedSite) write(name, text string) {
	s.t.Helper()
	draft, path := filepath.Join(s.folder, "draft"), filepath.Join(s.folder, name)
	if err := errors.Join(os.WriteFile(draft, []byte(text), 0o600), os.Rename(draft, path)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *cachedSite) find() *Running {
	s.t.Helper()
	r, err := s.FindByPID(s.pid)
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

func TestCacheParsesOnceForEachChange(t *testing.T) {
	t.Parallel()
	s := startCachedSite(t)
	last := s.find()
	for _, step := range []struct {
		name   string
		change func()
		serves bool
	}{
		{"a new file", func() { s.write("a.cfg", "frontend www\n  bind :80\n") }, true},
		{"a change that keeps the size", func() { s.write("a.cfg", "frontend www\n  bind :81\n") }, false},
		{"another file", func() { s.write("b.cfg", "frontend shop\n  bind :80\n") }, true},
		{"a removed file", func() { os.Remove(filepath.Join(s.folder, "b.cfg")) }, false},
	} {
		if s.find() != last {
			t.Errorf("before %s: the same files are parsed again", step.name)
		}
		step.change()
		last = s.find()
		if serves, _ := last.Serves("tcp://127.0.0.1:80"); serves != step.serves {
			t.Errorf("after %s: port 80 is served: %v", step.name, serves)
		}
	}
	if err := os.Truncate(filepath.Join(s.folder, "a.cfg"), textfile.MaxHAProxy); err != nil {
		t.Fatal(err)
	}
	if _, err := s.FindByPID(s.pid); !errors.As(err, new(SizeError)) {
		t.Errorf("files beyond the limit: %v", err)
	}
}

// TestCacheSearchesTheTextOnce changes the file behind an old result. That can then only repeat its answers.
func TestCacheSearchesTheTextOnce(t *testing.T) {
	t.Parallel()
	s := startCachedSite(t)
	s.write("a.cfg", wwwFrontend+signedLine(2, 3, 5)+"  acl blocked src 192.0.2.1\n"+
		"  tcp-request connection reject if blocked\n  http-request return status 200 if { path /up }\n"+appBackend)
	r, balancers := s.find(), privateAddresses(2, 3)
	if !r.Mentions("/up") {
		t.Error("the path in a rule is not found")
	}
	want := BridgeState{Begun: true, MisjudgesClients: true, Strangers: privateAddresses(5)}
	for _, when := range []string{"at first", "after the change"} {
		if state, ok := r.JudgeBridge(host, balancers); !ok || !reflect.DeepEqual(state, want) || r.Mentions("/down") {
			t.Errorf("%s: %+v, %v; /down is mentioned: %v", when, state, ok, r.Mentions("/down"))
		}
		s.write("a.cfg", wwwFrontend+appBackend)
	}
	if state, ok := r.JudgeBridge(host, privateAddresses(2, 3, 5)); ok {
		t.Errorf("the sections of one text are applied to another: %+v", state)
	}
	if state, ok := s.find().JudgeBridge(host, balancers); !ok || !state.LacksHeader {
		t.Errorf("the new file: %+v, %v", state, ok)
	}
}

// TestCacheNeedsLittleMemory asks what the daemon asks, first after a change and then at rest.
func TestCacheNeedsLittleMemory(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	const size = 8 << 20
	s := startCachedSite(t)
	measure := func() (allocated, live int) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := s.find()
		r.JudgeBridge(host, privateAddresses(2, 3, 4))
		r.Mentions("/buoy-health")
		r.ComparePorts(host, []uint16{80})
		r.ListClientPorts(host)
		r.ListMonitorURLs(host)
		runtime.GC()
		runtime.ReadMemStats(&after)
		return int(after.TotalAlloc - before.TotalAlloc), int(after.HeapAlloc)
	}
	_, empty := measure()
	for _, shape := range testutil.ConfigShapes {
		s.write("a.cfg", common+wwwFrontend+appBackend+shape.Generate(size))
		first, _ := measure()
		again, live := measure()
		figures := fmt.Sprintf("%s: %d kB allocated after a change, and %d kB at rest; %d kB kept",
			shape.Name, first>>10, again>>10, (live-empty)>>10)
		t.Log(figures)
		// The text is read three times: for the parser, for the bridge, and for the missing monitor-uri.
		// The race detector adds allocations of its own, more than the whole budget for a file with many frontends.
		isWasteful := first > 7*size && !testutil.HasRaceDetector()
		if isWasteful || again > size/4 || live-empty > size/4 {
			t.Errorf("too much for %d kB of %s", size>>10, figures)
		}
	}
}
