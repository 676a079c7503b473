package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/test/testutil"
)

// describeFile returns the mode, the owner and the attribute user.note of a file.
func describeFile(t *testing.T, path string) string {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	note := make([]byte, 10)
	n, _ := unix.Getxattr(path, "user.note", note) // The note may be missing.
	return fmt.Sprintf("%v %d %s", info.Mode(), info.Sys().(*syscall.Stat_t).Uid, note[:max(n, 0)])
}

func addNote(t *testing.T, path string) {
	t.Helper()
	if err := unix.Setxattr(path, "user.note", []byte("mine"), 0); errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system has no extended attributes")
	} else if err != nil {
		t.Fatal(err)
	}
}

// TestWriteFilesOverOldOnes: a secret belongs to the daemon alone. buoy.yaml keeps the template's mode and attributes, unless
// the daemon could not read it then.
func TestWriteFilesOverOldOnes(t *testing.T) {
	for readable, wantConfig := range map[bool]string{true: "-rw-r----- %d mine", false: "-rw-r----- %d "} {
		f := newFakeMachine(t)
		for _, name := range []string{"buoy.yaml", "secret"} {
			f.write(name, "old")
			addNote(t, f.path(name))
		}
		s, _ := f.prepare(Options{}, "")
		s.Machine.canDaemonRead = func(string) bool { return readable }
		s.daemonUID = os.Geteuid()
		if err := testutil.CheckPrivileges(testutil.GiveFilesAway); err != nil {
			t.Logf("the secret keeps its owner, because changing it %v", err)
		} else {
			s.daemonUID = 12345
		}
		if err := s.writeFiles(&plan{config: "new", files: []peernet.InviteFile{{Path: f.path("secret"), Text: "new"}}}); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{
			"buoy.yaml": fmt.Sprintf(wantConfig, os.Geteuid()),
			"secret":    fmt.Sprintf("-rw------- %d mine", s.daemonUID),
		} {
			if got := describeFile(t, f.path(name)); got != want || f.read(name) != "new" {
				t.Errorf("%s is %q with %q, want %q", name, got, f.read(name), want)
			}
		}
	}
}

func TestNewConfigIsClosedToOtherUsers(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	s, _ := f.prepare(Options{Yes: true, IPs: shared}, "")
	if err := testutil.CheckPrivileges(testutil.GiveFilesAway); err != nil {
		t.Logf("the file gets the group of this process, because giving it another %v", err)
	} else {
		s.Machine.daemonGID = 12345
	}
	if err := s.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	var got unix.Stat_t
	if err := unix.Stat(s.Config, &got); err != nil {
		t.Fatal(err)
	}
	if got.Mode&0o7777 != 0o640 || int(got.Uid) != os.Geteuid() || int(got.Gid) != s.Machine.daemonGID {
		t.Errorf("buoy.yaml belongs to %d:%d, with mode %o", got.Uid, got.Gid, got.Mode)
	}
}

func TestExistingConfigKeepsItsMode(t *testing.T) {
	for _, mode := range []os.FileMode{0o644, 0o660, 0o400} {
		f := newFakeMachine(t)
		f.write("buoy.yaml", "old")
		s, _ := f.prepare(Options{}, "")
		if err := errors.Join(os.Chmod(s.Config, mode), s.writeFiles(&plan{config: "new"})); err != nil {
			t.Fatal(err)
		}
		if got, want := describeFile(t, s.Config), fmt.Sprintf("%v %d ", mode, os.Geteuid()); got != want {
			t.Errorf("buoy.yaml is %q, want %q", got, want)
		}
	}
}

func TestRepairKeepsAttributes(t *testing.T) {
	f, fitting := movePort(t, siteConfig)
	addNote(t, f.path("buoy.yaml"))
	want := describeFile(t, f.path("buoy.yaml"))
	f.succeeds(Options{Yes: true}, "", complete)
	if got := describeFile(t, f.path("buoy.yaml")); got != want || f.read("buoy.yaml") != fitting {
		t.Errorf("%q, want %q\n%s", got, want, f.read("buoy.yaml"))
	}
}

func TestJoinerIsToldToCopyAMissingScript(t *testing.T) {
	member, _ := newMember(t)
	code, _, err := member.Invite(func(context.Context, peernet.InviteRequest) (peernet.InviteAnswer, error) {
		return peernet.InviteAnswer{Cluster: "web", Needs: []string{"/nonexistent/script.sh"}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.write("code", peernet.WithAddress(code, member.API().Addr().String()))
	f.fails(Options{Yes: true, CodeFile: f.path("code")}, "", "/nonexistent/script.sh", "copy them from another member")
}
