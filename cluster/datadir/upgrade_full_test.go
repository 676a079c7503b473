//go:build full

package datadir

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/test/releases"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

// TestOpensWhatEarlierReleasesWrote opens data directories of lb1 from "buoy demo --keep", each named for the version
// that wrote it. In each, lb3 is drained, the cluster is paused, there is a snapshot, and the daemon was killed.
// For the snapshot, repeat "buoy pause" and "buoy resume" 300 times, and wait for two minutes.
func TestOpensWhatEarlierReleasesWrote(t *testing.T) {
	const earlyBuild = "890290a" // from before the first release
	all := append([]string{earlyBuild}, releases.All...)
	for i, release := range all {
		cluster := "buoy-demo"
		if i <= slices.Index(all, "a58a723a") { // The demo had another name then.
			cluster = "sandbox"
		}
		t.Run(release, func(t *testing.T) {
			path := t.TempDir()
			command(t, "tar", "-xzf", "testdata/data-"+release+".tar.gz", "-C", path)
			path = filepath.Join(path, "data")
			for range 2 { // the second time after a write by this release
				d, err := Open(path, cluster, "lb1")
				if err != nil {
					t.Fatal(err)
				}
				state, members, err := stateOn(d)
				if err != nil {
					t.Fatal(err)
				}
				var names, drained, ids []string
				for id, m := range state.Members {
					names, ids = append(names, m.Name), append(ids, id)
				}
				for id := range state.Drains {
					drained = append(drained, state.Members[id].Name)
				}
				slices.Sort(names)
				have := fmt.Sprint(names, drained, len(members), slices.Contains(ids, d.ServerID()), state.Paused != nil && state.Paused.By == "lb1", len(state.Transitions) > 3, state.ClusterID != "")
				if want := "[lb1 lb2 lb3] [lb3] 3 true true true true"; have != want {
					t.Errorf("have %s, want %s: %+v", have, want, state)
				}
				if err := d.Stable.SetUint64(keyTerm, 1000); err != nil {
					t.Error(err)
				}
				closeDir(t, d)
			}
		})
	}
}
