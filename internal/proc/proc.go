// Package proc reads what /proc says about the processes of this machine.
package proc

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Process is the directory of a process or a thread in /proc. Its methods return empty values for what cannot be read, as
// after the process has ended.
type Process string

// Of returns the process pid.
func Of(pid int) Process { return Process("/proc/" + strconv.Itoa(pid)) }

// All returns the processes that this process may see.
func All() []Process { return AllBelow("") }

// AllBelow is All for a /proc in the folder root, which is "" except in tests.
func AllBelow(root string) []Process { return listProcessDirs(root + "/proc") }

// Threads returns the threads of the process.
func (p Process) Threads() []Process { return listProcessDirs(string(p) + "/task") }

// listProcessDirs returns the entries of dir whose names are process or thread IDs.
func listProcessDirs(dir string) (found []Process) {
	paths, _ := filepath.Glob(dir + "/[1-9]*") // the pattern is valid
	for _, path := range paths {
		found = append(found, Process(path))
	}
	return found
}

// ID returns the number of the process or thread.
func (p Process) ID() int {
	id, _ := strconv.Atoi(filepath.Base(string(p)))
	return id
}

// Name returns the name of the process, which the kernel cuts to 15 bytes.
func (p Process) Name() string { return strings.TrimSuffix(p.Read("comm"), "\n") }

// Runs reports whether the process has this name and is still alive. A zombie does not count as alive.
func (p Process) Runs(name string) bool {
	if p.Name() != name { // The name is cheaper to read than the state.
		return false
	}
	state := p.Status("State")
	return state != "" && !strings.ContainsAny(state, "ZX")
}

// Parent returns the parent process.
func (p Process) Parent() Process { return "/proc/" + Process(p.Status("PPid")) }

// IsInContainer reports whether the process has a PID namespace of its own.
func (p Process) IsInContainer() bool { return len(strings.Fields(p.Status("NSpid"))) > 1 }

// Started returns when the process began, in the kernel's ticks since boot.
func (p Process) Started() int {
	_, fields, _ := strings.Cut(p.Read("stat"), ") ") // what follows the name
	const startTimeIndex = 19
	values := strings.Fields(fields)
	if len(values) <= startTimeIndex {
		return 0
	}
	ticks, _ := strconv.Atoi(values[startTimeIndex])
	return ticks
}

// ProcessorTime returns how long all threads of the process have run. It needs no access to /proc.
func (p Process) ProcessorTime() time.Duration {
	const schedulerClock = 2 // It counts nanoseconds, not ticks.
	// This is the ID that clock_getcpuclockid(3) returns.
	clock := int32(^p.ID())<<3 | schedulerClock
	var t unix.Timespec
	if p.ID() == 0 || unix.ClockGettime(clock, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// Runnable reports whether the thread is running, or is waiting for a processor or for the disk.
func (p Process) Runnable() bool { return strings.ContainsAny(p.Status("State"), "RD") }

// Status returns a field of /proc/PID/status.
func (p Process) Status(field string) string {
	_, rest, _ := strings.Cut(p.Read("status"), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// List returns the strings in a file of the process that ends each string with a zero byte, such as cmdline.
func (p Process) List(file string) []string {
	return strings.Split(strings.TrimSuffix(p.Read(file), "\x00"), "\x00")
}

// Read returns the text of a file in the process's directory.
func (p Process) Read(file string) string {
	text, _ := os.ReadFile(string(p) + "/" + file)
	return string(text)
}

// servicePattern matches the path of a control group that consists of any number of slices, followed by a service.
var servicePattern = regexp.MustCompile(`(?m)^\d+:[^:]*:/(?:[^/\n]+\.slice/)*([^/\n]+\.service)(?:/|$)`)

// Service returns the systemd system service that the process belongs to. It returns "" if there is no such service, as for
// a process in a container or in a user's service.
func (p Process) Service() string {
	if found := servicePattern.FindStringSubmatch(p.Read("cgroup")); found != nil && !strings.HasPrefix(found[1], "user@") {
		return found[1]
	}
	return ""
}

// SeparateService is like Service, but returns "" if the calling process is in the same service. A service that runs buoy as well
// as the load balancer, such as a supervisor or a CI runner, neither identifies that load balancer nor reloads or restarts it.
func (p Process) SeparateService() string {
	return p.serviceApartFrom("/proc/self")
}

func (p Process) serviceApartFrom(other Process) string {
	if service := p.Service(); service != other.Service() {
		return service
	}
	return ""
}
