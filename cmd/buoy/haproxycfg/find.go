package haproxycfg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/textfile"
)

var (
	// ErrNone means that no HAProxy runs on this machine.
	ErrNone = errors.New("no HAProxy runs here")
	// ErrContainer means that HAProxy runs in a container only, such as one of Docker.
	ErrContainer = errors.New("HAProxy runs in a container")
)

// Running is the HAProxy of this machine, with its configuration as it was when Find read it.
type Running struct {
	PID  int
	Path string // the configuration file
	// Backup is the copy of the file from before the change that Apply has made; "" if it has made none.
	Backup string
	// Several means that others run here, with other files: which one is meant is not sure.
	Several bool

	// Reload makes HAProxy read its file. Messages returns what HAProxy has said since then. Limit is how long HAProxy may
	// take until it serves. Find sets them for systemd; tests may change them.
	Reload   func(context.Context) error
	Messages func(ctx context.Context, since time.Time) string
	Limit    time.Duration

	content string
	why     string   // why the operator has to change the file
	program string   // the executable
	trusted bool     // this process may run the program: root must not run what another user has named haproxy
	args    []string // for a test of the file, without -f
	files   []string // all configuration files, in order
	env     []string // of the process
}

// Find returns the HAProxy that runs on this machine. Without one, the error is [ErrNone] or [ErrContainer].
func Find() (*Running, error) {
	return among(proc.All())
}

// among returns the HAProxy among processes.
func among(all []proc.Process) (*Running, error) {
	var found []proc.Process
	missing := ErrNone
	for _, p := range all {
		switch {
		case !p.Runs("haproxy"):
		case len(strings.Fields(p.Status("NSpid"))) > 1: // it has a PID namespace of its own
			missing = ErrContainer
		default:
			found = append(found, p)
		}
	}
	// A master starts workers with the same arguments.
	found = slices.DeleteFunc(found, func(p proc.Process) bool { return p.Parent().Name() == "haproxy" })
	if ofRoot := slices.DeleteFunc(slices.Clone(found), func(p proc.Process) bool { return !belongs(p, 0) }); len(ofRoot) > 0 {
		found = ofRoot
	}
	if len(found) == 0 {
		return nil, missing
	}
	return read(found)
}

// Of returns the HAProxy with this process ID, which may be that of a worker. If HAProxy itself has named the ID, and
// another program has it here, HAProxy runs in a container.
func Of(pid int) (*Running, error) {
	p := proc.Of(pid)
	if p.Name() != "haproxy" {
		return nil, ErrContainer
	}
	if master := p.Parent(); master.Name() == "haproxy" {
		p = master
	}
	return read([]proc.Process{p})
}

// belongs reports whether the process runs as this user.
func belongs(p proc.Process, uid int) bool {
	return strings.HasPrefix(p.Status("Uid"), strconv.Itoa(uid)+"\t")
}

// arguments returns the command line of the process. It has none for a moment when a master starts itself again, which is
// a part of each reload.
func arguments(p proc.Process) []string {
	for range 100 {
		if args := p.List("cmdline"); args[0] != "" {
			return args
		}
		time.Sleep(10 * time.Millisecond)
	}
	return []string{""}
}

// read reads the configuration of the first process. Others that run beside it must have the same one.
func read(all []proc.Process) (*Running, error) {
	p := all[0]
	args := arguments(p)
	r := &Running{
		program: strings.TrimSuffix(link(string(p)+"/exe"), " (deleted)"), env: environment(p),
		PID: p.ID(), Limit: 30 * time.Second,
	}
	r.program = cmp.Or(r.program, args[0])
	r.systemd(cmp.Or(p.Service(), "haproxy"))
	files := r.arguments(args[1:], cmp.Or(link(string(p)+"/cwd"), "/"))
	if err := r.load(files); err != nil {
		return nil, fmt.Errorf("read the configuration of HAProxy (process %d): %w", r.PID, err)
	}
	if _, err := os.ReadFile(string(p) + "/environ"); err != nil && r.hasVariables() {
		return nil, fmt.Errorf("%s has addresses in variables, which only root may read: %w", r.Path, err)
	}
	r.trusted = belongs(p, 0) || belongs(p, os.Geteuid())
	if !r.trusted {
		r.refuse("process %d does not run as root", r.PID)
	}
	for _, other := range all[1:] {
		if another := new(Running); !slices.Equal(another.arguments(arguments(other)[1:], "/"), files) {
			r.Several = true
			r.refuse("several HAProxys run here: processes %d and %d", r.PID, other.ID())
		}
	}
	if seen, err := os.Stat(string(p) + "/root" + r.Path); err == nil {
		if info, err := os.Stat(r.Path); err == nil && !os.SameFile(seen, info) {
			return nil, ErrContainer
		}
	}
	return r, nil
}

// hasVariables reports whether an address of a bind line is in a variable.
func (r *Running) hasVariables() bool {
	return slices.ContainsFunc(parse(r.content, nil).sections, func(s *section) bool {
		return slices.ContainsFunc(s.binds, func(b bind) bool { return b.variable })
	})
}

// ownVariable matches the variables that HAProxy and systemd set for the process itself.
var ownVariable = regexp.MustCompile(`^(NOTIFY_SOCKET|HAPROXY_(` +
	`STARTUP_VERSION|BRANCH|STARTUPLOGS_FD|LOAD_SUCCESS|LOCALPEER|CFGFILES|MWORKER\w*|CLI|MASTER_CLI|PROCESSES))=`)

// environment returns the variables that the file may use.
func environment(p proc.Process) []string {
	return slices.DeleteFunc(p.List("environ"), func(v string) bool { return v == "" || ownVariable.MatchString(v) })
}

// link returns the target of a link; "" if this process may not know it.
func link(path string) string {
	target, _ := os.Readlink(path)
	return target
}

func (r *Running) refuse(format string, args ...any) {
	r.why = cmp.Or(r.why, fmt.Sprintf(format, args...))
}

// arguments splits the arguments of a process into the files, which it returns, and those for a test.
func (r *Running) arguments(args []string, dir string) (files []string) {
	absolute := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(dir, path)
	}
	for i := 0; i < len(args); i++ {
		value := ""
		if i+1 < len(args) {
			value = args[i+1]
		}
		switch a := args[i]; a {
		case "-f":
			files = append(files, value)
			i++
		case "-C":
			dir = absolute(value)
			i++
		case "--":
			files, i = append(files, args[i+1:]...), len(args)
		case "-sf", "-st": // the process IDs follow
			for i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
				i++
			}
		case "-p", "-x":
			i++
		case "-D", "-db", "-d", "-V", "-q":
		default:
			r.args = append(r.args, a)
		}
	}
	r.args = append([]string{"-C", dir}, r.args...)
	for i := range files {
		files[i] = absolute(files[i])
	}
	return files
}

// load reads the files, and those of folders, as HAProxy does. Empty ones do not count.
func (r *Running) load(paths []string) error {
	var content strings.Builder
	for _, path := range paths {
		files := []string{path}
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			files, _ = filepath.Glob(filepath.Join(path, "[^.]*.cfg")) // sorted; the pattern is valid
		}
		for _, f := range files {
			if f == os.DevNull {
				continue
			}
			text, err := textfile.Read(f, textfile.MaxHAProxy)
			if err != nil {
				return err
			}
			content.Write(text)
			if content.Len() > textfile.MaxHAProxy {
				return fmt.Errorf("the files up to %s are larger than %s, the limit for all together", f, textfile.FormatSize(textfile.MaxHAProxy))
			}
			if len(text) > 0 {
				r.files = append(r.files, f)
			}
		}
	}
	r.content = content.String()
	if len(r.files) == 0 {
		return errors.New("its arguments name no configuration file")
	}
	r.Path = r.files[0]
	if len(r.files) > 1 {
		r.refuse("HAProxy reads several files: %s", strings.Join(r.files, ", "))
	}
	if target := link(r.Path); target != "" {
		r.refuse("%s is a link to %s", r.Path, target)
	}
	if err := unix.Access(r.Path, unix.W_OK); err != nil && !errors.Is(err, unix.EACCES) {
		r.refuse("%s cannot be changed: %v", r.Path, err)
	}
	return nil
}

// Sockets returns the Unix stats sockets that the file names.
func (r *Running) Sockets() (paths []string) {
	for _, s := range parse(r.content, r.env).sections {
		for _, l := range s.own("stats", "socket") {
			if path := os.Expand(strings.TrimPrefix(l.word(2), "unix@"), s.in.variable); s.kind == "global" && strings.HasPrefix(path, "/") {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// plan returns an empty plan for the file, with the reasons to leave it to the operator.
func (r *Running) plan() *Plan {
	p := &Plan{file: parse(r.content, r.env), ManualReason: r.why}
	if at, says := p.file.tool(); says != "" {
		p.refuse("line %d of %s says %q", at+1, filepath.Base(r.Path), says)
	}
	return p
}
