// Command buoy-lab runs the lab's faults, mutants and benchmarks. See test/lab/README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/test/lab"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, root())
	stop()
	os.Exit(code)
}

// run returns the exit status: 2 if the lab cannot run here, 1 for any other error.
func run(ctx context.Context, c *cobra.Command) int {
	understood := false
	c.PersistentPreRun = func(*cobra.Command, []string) { understood = true }
	err := c.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	if s, ok := errors.AsType[status](err); ok { // the process in the namespace has printed the reason
		return int(s)
	}
	fmt.Fprintln(c.ErrOrStderr(), "buoy-lab:", err)
	var usage *lab.UsageError
	if !understood || errors.As(err, &usage) {
		return 2
	}
	return 1
}

// status is the exit status of the process in the namespace.
type status int

func (s status) Error() string { return fmt.Sprintf("ended with status %d", int(s)) }
