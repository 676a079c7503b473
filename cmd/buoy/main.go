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
	signalPanics()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal stops the command in order, the second one ends it at once.
	context.AfterFunc(ctx, stop)
	root := newRootCommand()
	err := forMonitoring(root.OutOrStdout(), os.Args, root.ExecuteContext(ctx))
	output.Error(daemon.ForJournal(root.ErrOrStderr()), err)
	if q, ok := root.ErrOrStderr().(*daemon.LogQueue); ok {
		q.Close()
	}
	os.Exit(exitCode(err))
}
