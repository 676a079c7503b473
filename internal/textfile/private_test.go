package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// wantProblem reads p. problem is part of the error; "" means that there is none.
func wantProblem(t *testing.T, p Private, problem string) {
	t.Helper()
	text, err := p.Read()
	if problem == "" {
		if err != nil || text != "hush\n" {
			t.Errorf("%s: %q, %v", p.Path, text, err)
		}
		return
	}
	wrong, ok := errors.AsType[*Error](err)
	if !ok || wrong.File != p.Name+" "+p.Path || !strings.Contains(err.Error(), problem) || strings.Contains(err.Error(), "hush") {
		t.Errorf("%s: %v, want an *Error with %q", p.Path, err, problem)
	}
}

// write makes a file with exactly that mode, whatever the umask is.
func write(t *testing.T, path, content string, mode os.FileMode) string {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, []byte(content), 0o600), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPrivateFiles(t *testing.T) {
	dir := t.TempDir()
	link := func(name, target string) string {
		path := filepath.Join(dir, name)
		if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
		return path
	}
	fifo := filepath.Join(dir, "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	file := func(name, content string, mode os.FileMode) string {
		return write(t, filepath.Join(dir, name), content, mode)
	}
	good := file("good", "\ufeffhush\r\n", 0o600)
	for path, problem := range map[string]string{
		good:                               "",
		file("read-only", "hush\n", 0o400): "",
		link("link", "good"):               "",
		link("dangling", "none"):           "is a symbolic link to none, which does not exist; make it",
		filepath.Join(dir, "none"):         "does not exist; make it",
		filepath.Join(good, "file"):        "not a directory",
		dir:                                "is a directory, expected a file; name the file in it",
		fifo:                               "is not a regular file",
		file("empty", " \r\n", 0o600):      "is empty; make it",
		file("large", strings.Repeat("hush\n", MaxSecret/4), 0o600): "is larger than 16 KiB",
		file("group", "hush\n", 0o640):                              "mode 0640, allowed is 0600 or less); others may have read it; if not, fix it with: chmod 600 " + dir + "/group",
		file("world", "hush\n", 0o604):                              "mode 0604",
		file("writable", "hush\n", 0o602):                           "mode 0602",
	} {
		wantProblem(t, Private{Name: "secret", Path: path, Create: "make it"}, problem)
	}
}

func TestPublicFiles(t *testing.T) {
	p := Private{Name: "certificate", Path: filepath.Join(t.TempDir(), "cert"), Public: true}
	for mode, problem := range map[os.FileMode]string{
		0o644: "",
		0o664: "can be changed by group or others (mode 0664, allowed is 0644 or less); if nobody has, fix it with: chmod go-w " + p.Path,
		0o646: "mode 0646",
	} {
		write(t, p.Path, "hush\n", mode)
		wantProblem(t, p, problem)
	}
}

// systemd issue #29435: a credential's ACL mask shows as group bits.
func TestSystemdCredentials(t *testing.T) {
	dir := t.TempDir()
	p := Private{Name: "secret", Path: filepath.Join(dir, "secret")}
	write(t, p.Path, "hush\n", 0o440)
	wantProblem(t, p, "mode 0440")
	t.Setenv("CREDENTIALS_DIRECTORY", dir+"/")
	for mode, problem := range map[os.FileMode]string{0o440: "", 0o444: "mode 0444", 0o460: "mode 0460"} {
		if err := os.Chmod(p.Path, mode); err != nil {
			t.Fatal(err)
		}
		wantProblem(t, p, problem)
	}
}

func TestCheckToken(t *testing.T) {
	for token, problem := range map[string]string{
		"dop_v1_0123":      "",
		"YWJj.ZGVm-~+/==":  "",
		"":                 "is empty",
		`"hush"`:           "contains more than a token",
		"TOKEN=hush":       "contains more than a token",
		"hush hush":        "contains more than a token",
		"hüsh":             "contains more than a token",
		"hush\u00a0":       "contains a no-break space (U+00A0)",
		"hush\u200bhush\n": "contains an invisible character (U+200B)",
	} {
		err := CheckToken(token)
		if (err == nil) != (problem == "") || (err != nil && (!strings.Contains(err.Error(), problem) || strings.Contains(err.Error(), "hush"))) {
			t.Errorf("%q: %v, want %q", token, err, problem)
		}
	}
}

func TestFilesOfAnotherUser(t *testing.T) {
	testutil.Slow(t)
	testutil.Require(t, testutil.GiveFilesAway)
	p := Private{Name: "secret", Path: write(t, filepath.Join(t.TempDir(), "secret"), "hush\n", 0o600)}
	if err := os.Chown(p.Path, 12345, -1); err != nil {
		t.Fatal(err)
	}
	wantProblem(t, p, "belongs to uid 12345, expected uid 0 (ours) or root; chown 0 "+p.Path)
	p.AnyOwner = true
	wantProblem(t, p, "")
}
