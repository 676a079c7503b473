package datadir

import (
	"os"
	"path/filepath"
)

// bridgeFile marks the directory of a node whose bridge has worked.
const bridgeFile = "bridge.json"

// BridgeHasWorked reports whether MarkBridgeWorked has ever been called for this directory.
func (d *Dir) BridgeHasWorked() bool {
	_, err := os.Lstat(filepath.Join(d.path, bridgeFile))
	return err == nil
}

// MarkBridgeWorked records that the bridge on this machine has been able to relay clients. From then on, a bridge that
// cannot relay counts as a fault, even after all machines were restarted.
func (d *Dir) MarkBridgeWorked() error {
	return writeJSON(filepath.Join(d.path, bridgeFile), struct{}{})
}
