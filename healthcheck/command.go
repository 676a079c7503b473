package healthcheck

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/program"
)

// outputDelay is how long a child that a check leaves behind may keep the output open.
const outputDelay = 100 * time.Millisecond

// Command is the kind `command`: it runs a program, without a shell, standard input or proxy variables. Exit status 0 is a
// success, another status or a signal is a failure, as in keepalived's vrrp_script.
//
// At the timeout the program's process group gets SIGTERM, and 2 s later SIGKILL. In keepalived the failure counts
// when the program has been reaped; here it counts at the timeout, because a program that hangs on a broken disk may
// never end. While it still runs, every further check is a failure.
type Command struct {
	argv []string
	last *program.Process // used by Check and Close only
}

var _ io.Closer = (*Command)(nil)

// NewCommand returns a check that runs argv: a program and its arguments.
func NewCommand(argv []string) *Command { return &Command{argv: argv} }

// Check runs the program once.
func (c *Command) Check(ctx context.Context) Result {
	if c.last != nil && c.last.Running() {
		return Result{Cause: "stuck", TimedOut: true, Output: fmt.Sprintf("%s: the previous run (process %d) has not ended yet", c.argv[0], c.last.PID)}
	}
	p, err := program.Start(c.argv, withoutProxy(os.Environ()), outputDelay)
	if err != nil {
		text := fmt.Sprintf("%s %v", c.argv[0], err)
		if flaw := program.Inspect(c.argv); flaw != nil {
			text = flaw.Error() // the kernel's error misleads: a script with CRLF line ends gives "no such file"
		}
		return Result{Cause: "not started", Output: text}
	}
	c.last = p
	select {
	case <-p.Ended:
	case <-ctx.Done():
		go func() { _ = p.Stop() }() // Stop returns when the program has ended, or after 4 s
		return Result{Cause: "timeout", TimedOut: true, Output: c.argv[0] + ": not finished within the timeout, killed"}
	}
	stdout, stderr := p.Output().Redact()
	if p.Err == nil {
		return Result{State: Healthy, Output: stdout + "\n" + stderr}
	}
	text := fmt.Sprintf("%s: %v", c.argv[0], p.Err)
	if printed := formatOneLine(stderr + "\n" + stdout); printed != "" {
		text += ": " + printed
	}
	return Result{Cause: "failed", Output: text}
}

// withoutProxy returns env without the variables that name a proxy. The daemon has them for the cloud's API, but a check is
// about this machine.
func withoutProxy(env []string) []string {
	return slices.DeleteFunc(env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		switch strings.ToUpper(name) {
		case "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY":
			return true
		}
		return false
	})
}

// Close kills the program if it still runs, and waits for its end for at most a second.
func (c *Command) Close() error {
	if c.last == nil || !c.last.Running() {
		return nil
	}
	c.last.Signal(syscall.SIGKILL)
	select {
	case <-c.last.Ended:
		return nil
	case <-time.After(time.Second):
		return fmt.Errorf("process %d does not end after SIGKILL", c.last.PID)
	}
}
