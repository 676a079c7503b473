package main

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/assigner/command"
	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/config/keepalived"
	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

// The exit codes of all commands.
const (
	exitOK      = 0
	exitFailure = 1  // the command failed, or the answer is no
	exitUsage   = 2  // the command line, the configuration, the secret, the token, a hook, an alert or the rights
	exitWedged  = 70 // the leader cannot commit anything: restart the daemon
)

// signalPanics makes a panic end the process with SIGABRT. Go's own status for it is that of exitUsage, after which nobody
// starts the process again.
func signalPanics() {
	debug.SetTraceback("crash")
	// The signal may leave a core dump, also where LimitCORE=0 does not count. It would hold the secrets, so it gets no memory.
	_ = os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0) // exists on Linux only
}

// errNo means that the answer is no. Only the exit code shows it.
var errNo = errors.New("")

// usageError is a mistake on the command line.
type usageError struct {
	command string
	err     error
}

func (e *usageError) Error() string {
	return fmt.Sprintf("%v; see \"%s --help\"", e.err, e.command)
}

func (e *usageError) Unwrap() error { return e.err }

// usage wraps the errors of an argument check in a usageError. nil means no arguments.
func usage(check cobra.PositionalArgs) cobra.PositionalArgs {
	if check == nil {
		check = cobra.NoArgs
	}
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &usageError{cmd.CommandPath(), err}
		}
		return nil
	}
}

// exactly requires the n arguments that the command's usage names.
func exactly(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return fmt.Errorf("found %s, wanted %d: %s", view.FormatCount(len(args), "argument"), n, cmd.UseLine())
		}
		return nil
	}
}

// aValidArg requires one of the command's ValidArgs.
func aValidArg(cmd *cobra.Command, args []string) error {
	if !slices.Contains(cmd.ValidArgs, strings.ToLower(args[0])) {
		return fmt.Errorf("found %s; allowed: %s", args[0], strings.Join(cmd.ValidArgs, ", "))
	}
	return nil
}

// exitCode returns the process's exit code for a command's error.
func exitCode(err error) int {
	if status, ok := errors.AsType[daemon.ExitStatus](err); ok {
		return int(status)
	}
	switch {
	case err == nil:
		return exitOK
	case is[*usageError](err), is[*config.Error](err), is[*textfile.Error](err),
		is[*command.ProgramError](err), is[*layer2.SetupError](err), is[*notify.Error](err),
		is[*bridge.SetupError](err), is[*keepalived.Error](err), is[*reloadError](err):
		return exitUsage
	case errors.Is(err, cluster.ErrCannotCommit):
		return exitWedged
	default:
		return exitFailure
	}
}

// is reports whether err is an E, or wraps one.
func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
