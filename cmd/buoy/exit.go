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
	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// The exit codes of all commands.
const (
	exitOK      = 0
	exitFailure = 1  // the command failed, or the answer is no
	exitUsage   = 2  // a mistake in the command line, the configuration, the secret, the token, a hook, an alert or the rights
	exitWedged  = 70 // the main loop hangs or the leader cannot commit anything, and the daemon needs a restart
)

// abortOnPanic makes a panic end the process with SIGABRT. By default Go exits with status 2, which equals exitUsage.
// systemd would take that for a mistake in the configuration, and would not restart the bridge.
func abortOnPanic() {
	debug.SetTraceback("crash")
	// SIGABRT may leave a core dump, on some systems in spite of LimitCORE=0. The filter keeps all memory out of the dump,
	// because the memory holds the secrets.
	_ = os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0) // The file exists only on Linux.
}

// errSilentFailure ends a command with exitFailure and prints nothing, which is why it has no text. Commands return it
// when the exit code is their answer, as `buoy leader --self` does.
var errSilentFailure = errors.New("")

// usageError is a mistake on the command line.
type usageError struct {
	command string
	err     error
}

func (e *usageError) Error() string {
	return fmt.Sprintf("%v; see \"%s --help\"", e.err, e.command)
}

func (e *usageError) Unwrap() error { return e.err }

// withUsageError wraps the errors of an argument check in a usageError. A nil check allows no arguments.
func withUsageError(check cobra.PositionalArgs) cobra.PositionalArgs {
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

// exactArgs returns an argument check that requires n arguments. Its error shows the command's usage line.
func exactArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return fmt.Errorf("found %s, wanted %d: %s", view.FormatCount(len(args), "argument"), n, cmd.UseLine())
		}
		return nil
	}
}

// requireValidArg returns an error unless the first argument, in lower case, is among the command's ValidArgs.
func requireValidArg(cmd *cobra.Command, args []string) error {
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
	case isError[*usageError](err), isError[*config.Error](err), isError[*textfile.Error](err),
		isError[*command.ProgramError](err), isError[*layer2.SetupError](err), isError[*notify.Error](err),
		isError[*bridge.SetupError](err), isError[*vrrpconf.Error](err), isError[*reloadError](err):
		return exitUsage
	case errors.Is(err, cluster.ErrCannotCommit):
		return exitWedged
	default:
		return exitFailure
	}
}

// isError reports whether err, or an error that it wraps, has the type E.
func isError[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
