// Embedder is another author's program, which uses each Go name that buoy promises to keep: those that cluster/doc.go
// and the Example functions show. It only has to compile, which `make -C test embedder` checks.
//
// If a change of buoy makes it fail, that change breaks users' programs. Add a name here when cluster/doc.go or an
// example begins to show it. Change or remove a name only with an upgrade step in the changelog.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/daemon"
)

func main() {
	if err := runDaemon(context.Background(), "embedded"); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// runDaemon runs the daemon as cluster/doc.go shows.
func runDaemon(ctx context.Context, version string) error {
	log := daemon.NewLogQueue(os.Stderr)
	defer log.Close()
	load := func() (*config.Config, error) { return config.Load("buoy.yaml") }
	return daemon.Run(ctx, load, version, log)
}

// hasType compiles only if value can be assigned to a T. A field is passed by its address, so that its type must be
// exactly the one that is named. An interface is checked in both directions, because users call it and implement it.
func hasType[T any](value T) T { return value }
