package hostcheck

import (
	"context"
	"fmt"
	"os"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// HasRunBefore reports whether the data directory of c has the state of that node.
func HasRunBefore(c *config.Config) bool {
	files, _ := os.ReadDir(c.Node.DataDir)
	return len(files) > 0 && datadir.Check(c.Node.DataDir, c.Cluster, c.Node.ID) == nil
}

// CheckForCopy returns an error if this machine has the state of a member, but not its address, as a machine does that was made from a
// snapshot. path is the file of c.
func CheckForCopy(ctx context.Context, c *config.Config, path string) error {
	name, listen := c.Node.ID, c.Node.Listen
	if !listen.IsValid() || listen.Addr().IsUnspecified() || network.IsOwn(listen.Addr()) || !HasRunBefore(c) {
		return nil
	}
	if status, err := api.NewLocal(c.Socket).Status(ctx); err == nil && status.Raft.Leader != "" {
		return nil // The daemon has the address in another network namespace. No leader would reach a copy.
	}
	err := fmt.Errorf("this machine looks like a copy of %s: it has that member's data, but not its address %s", name, listen.Addr())
	advice := remedy.Advise("to make it a new member, set the copied files aside: %s. Then get a code on a member: %s. Enter that here: %s",
		remedy.Commandf("sudo systemctl stop buoy && sudo mv %[1]s %[1]s.copied && sudo mv %[2]s %[2]s.copied", path, c.Node.DataDir),
		remedy.Command("sudo buoy invite"), remedy.Setup)
	if node, _, identifyErr := peernet.Identify(ctx, listen.String()); identifyErr == nil && node == name {
		return remedy.Add(fmt.Errorf("%w, where %s is running", err, name), "%s", advice)
	}
	return remedy.Add(err, "if this is %s itself with a new address, correct node.listen in %s. Otherwise, %s", name, path, advice)
}
