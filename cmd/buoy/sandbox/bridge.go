package sandbox

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// NoBridgeError says why this machine cannot have a bridge.
type NoBridgeError struct{ Reason string }

func (e *NoBridgeError) Error() string { return e.Reason }

// LacksCapabilities reports whether the kernel has refused the bridge because of its rights. The bridge is another process,
// so only the text of the kernel's error is known.
func (e *NoBridgeError) LacksCapabilities() bool {
	return strings.Contains(e.Reason, syscall.EPERM.Error())
}

// StartBridge starts `buoy bridge` beside the node's daemon, unless it is running, and returns when other nodes could
// serve its clients. The error is a *NoBridgeError if `buoy bridge` ends.
func (n *Node) StartBridge(ctx context.Context) error {
	if n.bridge.Running() {
		return nil
	}
	path := filepath.Join(n.Dir, "bridge.log")
	bridge, err := startProcess(path, n.cluster.opts.Binary, "--config", n.ConfigFile(), "bridge")
	n.bridge = bridge
	if err != nil {
		return err
	}
	return Poll(ctx, "the bridge of "+n.Name+" to be ready", func(ctx context.Context) error {
		if !n.bridge.Running() {
			log, _ := os.ReadFile(path)
			lines := strings.Split(strings.TrimSpace(string(log)), "\n")
			return permanentError{&NoBridgeError{lines[len(lines)-1]}}
		}
		status, err := n.Status(ctx)
		if own, _ := status.Own(); err != nil || !own.UsesBridge {
			return errors.New("the daemon does not know of it")
		}
		return nil
	})
}
