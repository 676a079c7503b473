package haproxycfg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/internal/proc"
)

var (
	// ErrNone means that no HAProxy runs on this machine.
	ErrNone = errors.New("no HAProxy runs here")
	// ErrContainer means that HAProxy runs only in a container, as under Docker.
	ErrContainer = errors.New("HAProxy runs in a container")
)

// Running is the HAProxy of this machine, with its configuration as it was when Find read it.
type Running struct {
	PID  int
	Path string // the configuration file
	// Backup is the copy of the file from before the change that Apply has made; "" if it has made none.
	Backup string
	// Several means that other HAProxy processes run here with other files, so this may be the wrong process.
	Several bool

	// Reload makes HAProxy read its file. Messages returns what HAProxy has logged since a time. ReloadTimeout is how long HAProxy
	// may take to serve after a reload. Find sets all three for systemd; tests may change them.
	Reload        func(context.Context) error
	Messages      func(ctx context.Context, since time.Time) string
	ReloadTimeout time.Duration

	content      string
	manualReason string        // why the operator has to change the file
	program      string        // the executable
	trusted      bool          // whether program may be run; root must not run what another user has named haproxy
	checkArgs    []string      // the arguments for `haproxy -c`, without -f
	files        []fileVersion // all configuration files, in order
	env          []string      // the environment of the HAProxy process

	parseOnce sync.Once
	parsed    *file

	cache        *Cache // the Cache that has dropped content, or nil; its lock guards the answers below
	mention      answer[bool]
	bridge       answer[BridgeState]
	servers      answer[[]localServer]
	reservations answer[[]netip.AddrPort]
}

// parse returns the parsed configuration. Only the first call parses it.
func (r *Running) parse() *file {
	r.parseOnce.Do(func() { r.parsed = parseFile(r.content, r.env) })
	return r.parsed
}

// Find returns the HAProxy that runs on this machine. Without one, the error is [ErrNone] or [ErrContainer].
func Find() (*Running, error) {
	return findAmong(proc.All())
}

// findAmong returns the HAProxy among the processes. It prefers a process of root.
func findAmong(all []proc.Process) (*Running, error) {
	var found []proc.Process
	missing := ErrNone
	for _, p := range all {
		switch {
		case !p.Runs("haproxy"):
			continue
		case p.IsInContainer():
			missing = ErrContainer
		default:
			found = append(found, p)
		}
	}
	// Workers are left out: they have the same arguments as their master.
	found = slices.DeleteFunc(found, func(p proc.Process) bool { return p.Parent().Name() == "haproxy" })
	ofRoot := slices.DeleteFunc(slices.Clone(found), func(p proc.Process) bool { return !runsAsUser(p, 0) })
	if len(ofRoot) > 0 {
		found = ofRoot
	}
	if len(found) == 0 {
		return nil, missing
	}
	return newRunning(found)
}

// FindByPID returns the HAProxy with this process ID, which may be the ID of a worker. If that process is in a container, or is
// another program because the ID is valid only in a container, the error is [ErrContainer].
func FindByPID(pid int) (*Running, error) {
	master, err := findMaster(pid)
	if err != nil {
		return nil, err
	}
	return newRunning([]proc.Process{master})
}

// findMaster returns the master of the HAProxy process with this ID, or that process if it has no master.
func findMaster(pid int) (proc.Process, error) {
	p := proc.Of(pid)
	if p.Name() != "haproxy" || p.IsInContainer() {
		return "", ErrContainer
	}
	if master := p.Parent(); master.Name() == "haproxy" {
		return master, nil
	}
	return p, nil
}

// runsAsUser reports whether the process runs as this user.
func runsAsUser(p proc.Process, uid int) bool {
	return strings.HasPrefix(p.Status("Uid"), strconv.Itoa(uid)+"\t")
}

// readCommandLine returns the command line of the process. It retries for a second, because the command line is empty for a
// moment while a master executes itself again, as it does in each reload.
func readCommandLine(p proc.Process) []string {
	for range 100 {
		if args := p.List("cmdline"); args[0] != "" {
			return args
		}
		time.Sleep(10 * time.Millisecond)
	}
	return []string{""}
}

// newRunning returns the first process with its configuration. If another of the processes reads different files, changes
// are left to the operator.
func newRunning(all []proc.Process) (*Running, error) {
	p := all[0]
	r, files := describeProcess(p)
	r.useSystemdUnit(cmp.Or(p.SeparateService(), "haproxy"))
	if err := r.loadFiles(files); err != nil {
		return nil, r.wrapReadError(err)
	}
	if _, err := os.ReadFile(string(p) + "/environ"); err != nil && r.hasVariableAddress() {
		return nil, fmt.Errorf("%s has addresses in variables, which only root may read: %w", r.Path, err)
	}
	r.trusted = runsAsUser(p, 0) || runsAsUser(p, os.Geteuid())
	if !r.trusted {
		r.leaveToOperator("process %d does not run as root", r.PID)
	}
	for _, other := range all[1:] {
		if another := new(Running); !slices.Equal(another.parseArguments(readCommandLine(other)[1:], "/"), files) {
			r.Several = true
			r.leaveToOperator("several HAProxys run here: processes %d and %d", r.PID, other.ID())
		}
	}
	if seen, err := os.Stat(string(p) + "/root" + r.Path); err == nil {
		if info, err := os.Stat(r.Path); err == nil && !os.SameFile(seen, info) {
			return nil, ErrContainer
		}
	}
	return r, nil
}

// describeProcess returns a HAProxy without its configuration, and the files and folders that its arguments name.
func describeProcess(p proc.Process) (r *Running, paths []string) {
	args := readCommandLine(p)
	r = &Running{
		program: cmp.Or(strings.TrimSuffix(readLink(string(p)+"/exe"), " (deleted)"), args[0]), env: readEnvironment(p),
		PID: p.ID(), ReloadTimeout: 30 * time.Second,
	}
	return r, r.parseArguments(args[1:], cmp.Or(readLink(string(p)+"/cwd"), "/"))
}

func (r *Running) wrapReadError(err error) error {
	return fmt.Errorf("read the configuration of HAProxy (process %d): %w", r.PID, err)
}

// hasVariableAddress reports whether an address of a bind line is in a variable.
func (r *Running) hasVariableAddress() bool {
	return slices.ContainsFunc(r.parse().binds, func(b bind) bool { return b.fromVariable })
}

// internalVariable matches the variables that HAProxy and systemd set for the process itself.
var internalVariable = regexp.MustCompile(`^(NOTIFY_SOCKET|HAPROXY_(` +
	`STARTUP_VERSION|BRANCH|STARTUPLOGS_FD|LOAD_SUCCESS|LOCALPEER|CFGFILES|MWORKER\w*|CLI|MASTER_CLI|PROCESSES))=`)

// readEnvironment returns the environment variables of the process that its configuration may use.
func readEnvironment(p proc.Process) []string {
	return slices.DeleteFunc(p.List("environ"), func(v string) bool { return v == "" || internalVariable.MatchString(v) })
}

// readLink returns the target of a symbolic link, or "" if it cannot be read.
func readLink(path string) string {
	target, _ := os.Readlink(path)
	return target
}

// leaveToOperator records why the operator has to change the file by hand. Only the first reason is kept.
func (r *Running) leaveToOperator(format string, args ...any) {
	r.manualReason = cmp.Or(r.manualReason, fmt.Sprintf(format, args...))
}

// parseArguments returns the configuration files that HAProxy's arguments name, and stores the arguments that `haproxy -c`
// needs in r.checkArgs. dir is HAProxy's working directory.
func (r *Running) parseArguments(args []string, dir string) (files []string) {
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
			files = append(files, args[i+1:]...)
			i = len(args)
		case "-sf", "-st":
			// The process IDs that follow are skipped.
			for i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
				i++
			}
		case "-p", "-x":
			i++
		case "-D", "-db", "-d", "-V", "-q":
			// These flags only set how HAProxy runs and what it prints, and a check does not need them.
		default:
			r.checkArgs = append(r.checkArgs, a)
		}
	}
	r.checkArgs = append([]string{"-C", dir}, r.checkArgs...)
	for i := range files {
		files[i] = absolute(files[i])
	}
	return files
}

// Sockets returns the Unix stats sockets that the file names.
func (r *Running) Sockets() (paths []string) {
	for _, s := range r.parse().sections {
		for _, l := range s.findKeptLines("stats") {
			path := os.Expand(strings.TrimPrefix(l.wordAt(2), "unix@"), s.file.lookupVariable)
			if strings.HasPrefix(path, "/") {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// newPlan returns a plan without lines. Its ManualReason is set if the operator has to change the file.
func (r *Running) newPlan() *Plan { return r.newPlanSearching(r.content) }

// newPlanSearching is newPlan, but looks for the comment of a tool only in top, with which the file begins.
func (r *Running) newPlanSearching(top string) *Plan {
	p := &Plan{file: r.parse(), ManualReason: r.manualReason}
	if at, says := FindTool(top); says != "" {
		p.leaveToOperator("line %d of %s says %q", at, filepath.Base(r.Path), says)
	}
	return p
}
