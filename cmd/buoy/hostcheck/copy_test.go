package hostcheck

import (
	"context"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

func TestCheckForCopy(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // No packet leaves this machine.
	c := &config.Config{Cluster: "web", Node: config.Node{ID: "lb2", DataDir: filepath.Join(t.TempDir(), "data")}}
	check := func(listen string) error {
		c.Node.Listen = netip.MustParseAddrPort(listen)
		return CheckForCopy(ctx, c, "buoy.yaml")
	}
	if err := check("198.51.100.1:7400"); err != nil {
		t.Errorf("a node that has never run: %v", err)
	}
	dir, err := datadir.Open(c.Node.DataDir, c.Cluster, c.Node.ID)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for _, own := range []string{"127.0.0.2:7400", "0.0.0.0:7400"} {
		if err := check(own); err != nil {
			t.Errorf("%s: %v", own, err)
		}
	}
	err = check("198.51.100.1:7400")
	for _, want := range []string{"looks like a copy of lb2", "sudo mv buoy.yaml buoy.yaml.copied", "; if this is lb2 itself"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}
