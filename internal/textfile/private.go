package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Private is a file that nobody but its owner may read or change. The owner is this process's user or root.
type Private struct {
	Name     string // for errors: the key in the configuration, or what the file holds
	Path     string
	Create   string // what to do if the file is missing or empty
	Public   bool   // others may read it
	AnyOwner bool   // any user may own it
}

// Error says why a private file cannot be used. It never quotes the file's content.
type Error struct {
	File    string // Name and Path of the Private
	Problem string // what was found, and what is allowed
	Err     error  // the cause; may be nil
}

func (e *Error) Error() string { return e.File + ": " + e.Problem }

func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an *Error about the file. cause may be nil.
func (p Private) Errorf(cause error, problem string, args ...any) error {
	return &Error{strings.TrimSpace(p.Name + " " + p.Path), fmt.Sprintf(problem, args...), cause}
}

// RefuseEncoding returns err, an error of Decode, as an error about the file that wraps an *Error.
func (p Private) RefuseEncoding(err error) error {
	fact, advice := remedy.Split(err)
	return remedy.Add(p.Errorf(err, "%s", fact), "%s", advice)
}

// Read returns the text of the file, which is not empty. Each error wraps an *Error.
func (p Private) Read() (string, error) {
	f, info, err := openAnyKind(p.Path)
	if err != nil {
		return "", p.explainOpenError(err)
	}
	defer f.Close()
	if err := p.checkTypeAndPermissions(info); err != nil {
		return "", err
	}
	data, err := ReadAll(f, p.Path, MaxSecret)
	if err != nil {
		return "", p.Errorf(err, "%v", WithoutPath(err))
	}
	text, err := Decode(data)
	if err != nil {
		return "", p.RefuseEncoding(err)
	}
	if strings.TrimSpace(text) == "" {
		return "", remedy.Add(p.Errorf(nil, "is empty"), "%s", p.Create)
	}
	return text, nil
}

// explainOpenError returns why the file cannot be opened, with a remedy.
func (p Private) explainOpenError(err error) error {
	_, statErr := os.Stat(p.Path)
	target, linkErr := os.Readlink(p.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && linkErr == nil:
		return remedy.Add(p.Errorf(err, "is a symbolic link to %s, which does not exist", target), "%s", p.Create)
	case errors.Is(err, fs.ErrNotExist):
		return remedy.Add(p.Errorf(err, "does not exist"), "%s", p.Create)
	case errors.Is(statErr, fs.ErrPermission):
		return remedy.Add(p.Errorf(err, "is in a directory that uid %d (ours) cannot enter", os.Geteuid()), "see which: namei -l %s", p.Path)
	case errors.Is(err, fs.ErrPermission):
		return remedy.Add(p.Errorf(err, "is not readable for this user"), "chown %d %s && chmod u+r %[2]s", os.Geteuid(), p.Path)
	}
	return p.Errorf(err, "%v", errors.Unwrap(err)) // without the path
}

// checkTypeAndPermissions returns an error if the type, mode or owner of the file is wrong.
func (p Private) checkTypeAndPermissions(info fs.FileInfo) error {
	mode := info.Mode().Perm()
	others := mode & 0o077
	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); dir != "" && filepath.Dir(p.Path) == filepath.Clean(dir) {
		// systemd gives the user access by an ACL, whose mask looks like group bits: 0440 is private here
		// (systemd issue #29435).
		others &^= 0o040
	}
	owner, known := info.Sys().(*syscall.Stat_t)
	switch {
	case info.IsDir():
		return remedy.Add(p.Errorf(nil, "is a directory, expected a file"), "name the file in it")
	case !info.Mode().IsRegular():
		return p.Errorf(nil, "is not a regular file (%s)", info.Mode())
	case p.Public && others&0o022 != 0:
		return remedy.Add(p.Errorf(nil, "can be changed by group or others (mode %04o, allowed is 0644 or less)", mode),
			"if nobody has, fix it with: chmod go-w %s", p.Path)
	case !p.Public && others != 0:
		return remedy.Add(p.Errorf(nil, "is open to group or others (mode %04o, allowed is 0600 or less)", mode),
			"others may have read it; if not, fix it with: chmod 600 %s", p.Path)
	case !p.AnyOwner && known && owner.Uid != 0 && int(owner.Uid) != os.Geteuid():
		return remedy.Add(p.Errorf(fs.ErrPermission, "belongs to uid %d, expected uid %d (ours) or root", owner.Uid, os.Geteuid()),
			"chown %d %s", os.Geteuid(), p.Path)
	}
	return nil
}
