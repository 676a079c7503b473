//go:build !manual

package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
)

func main() {
	abortOnPanic()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal lets the command stop in an orderly way. A second signal ends the process at once.
	context.AfterFunc(ctx, stop)
	root := newRootCommand()
	err := reportErrorToMonitoring(root.OutOrStdout(), os.Args, root.ExecuteContext(ctx))
	output.Error(daemon.ForJournal(root.ErrOrStderr()), err)
	if q, ok := root.ErrOrStderr().(*daemon.LogQueue); ok {
		q.Close()
	}
	os.Exit(exitCode(err))
}
