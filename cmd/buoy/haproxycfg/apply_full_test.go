//go:build full

package haproxycfg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestApplyUndoes: whatever fails, the old file is back, no file is left, and HAProxy serves.
func TestApplyUndoes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		config, want string
		prepare      func(*testing.T, *site)
	}{
		"the monitor URL is refused": {www + "  tcp-request connection accept if { src 127.0.0.0/8 } FALSE\n  tcp-request connection reject if { dst 127.0.0.2 }\n", "HAProxy did not accept the change, and the old file is back: GET ", func(t *testing.T, s *site) {
			s.ReloadTimeout = time.Second
			signal := s.Reload
			s.Reload = func(ctx context.Context) error { // and wait until HAProxy has read the new file
				old := s.listWorkers()
				err := signal(ctx)
				testutil.Eventually(t, "a new worker", func() bool {
					return slices.ContainsFunc(s.listWorkers(), func(pid string) bool { return !slices.Contains(old, pid) })
				})
				s.Reload = signal
				return err
			}
		}},
		"HAProxy cannot start": {www, "cannot bind UNIX socket", func(t *testing.T, s *site) {
			s.host.CanOpenSocket = func(string) bool { return false }
			s.host.SocketDir += "/none"
			s.ReloadTimeout = time.Second
			signal := s.Reload
			s.Reload = func(ctx context.Context) error { // and wait until HAProxy has said why
				err := signal(ctx)
				testutil.Eventually(t, "HAProxy's alert", func() bool { return strings.Contains(s.Messages(ctx, time.Time{}), "cannot bind UNIX socket") })
				return err
			}
		}},
		"another program has the port": {www, "another program uses", func(t *testing.T, s *site) {
			l, err := net.Listen("tcp", "127.0.0.3:"+s.port)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			s.Reload = func(context.Context) error { return errors.New("reloaded") }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, test.config)
			before := s.file(t, "haproxy.cfg")
			test.prepare(t, s)
			if err := s.apply(t); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want %q", err, test.want)
			}
			if !bytes.Equal(s.file(t, "haproxy.cfg"), before) {
				t.Error("the old file is not back")
			}
			s.wantFiles(t, "haproxy.cfg")
			if got := status(t, "http://127.0.0.5:"+s.port); got != 204 {
				t.Errorf("clients get %d", got)
			}
		})
	}
}

// TestApplyContinues: a run that was killed between two steps is continued by the next one, also if HAProxy then does not
// take the change.
func TestApplyContinues(t *testing.T) {
	t.Parallel()
	for steps := range 4 {
		for _, fails := range []bool{false, true} {
			t.Run(fmt.Sprintf("killed after step %d, fails %v", steps, fails), func(t *testing.T) {
				t.Parallel()
				s := start(t, www)
				p := s.Propose(s.host)
				for _, step := range []func() error{
					func() error { return atomicfile.WriteDraft(s.Path, []byte(p.renderFile())) },
					func() error {
						_, err := s.installDraft()
						return err
					},
					func() error { return s.Reload(t.Context()) },
				}[:steps] {
					if err := step(); err != nil {
						t.Fatal(err)
					}
				}
				s.find(t)
				before := s.file(t, "haproxy.cfg")
				if fails { // with another change than the one before
					s.host.CanOpenSocket = func(string) bool { return false }
					s.ReloadTimeout = time.Second
				}
				err := s.apply(t)
				if fails {
					if err == nil || !bytes.Equal(s.file(t, "haproxy.cfg"), before) {
						t.Errorf("error %v, and the old file is not back", err)
					}
					if steps < 2 {
						s.wantFiles(t, "haproxy.cfg")
					}
					return
				}
				if err != nil || !bytes.Equal(s.file(t, "haproxy.cfg"), []byte(p.renderFile())) {
					t.Errorf("error %v, or another file than planned", err)
				}
				s.wantFiles(t, "haproxy.cfg", "haproxy.cfg.before-buoy")
			})
		}
	}
}
