package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// dirWithSnapshots returns a data directory with two snapshots, at entries 8 and 15, and a log that begins at entry 11.
func dirWithSnapshots(t *testing.T, state string) (path, newest, older string) {
	t.Helper()
	path = t.TempDir()
	d := openDir(t, path)
	defer closeDir(t, d)
	if err := d.Stable.SetUint64(keyTerm, 7); err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 20; i++ {
		if err := d.Logs.StoreLog(entry(t, i, 7, fsm.Command{Member: &fsm.Member{ID: "written", Priority: int(i)}})); err != nil {
			t.Fatal(err)
		}
	}
	_, trans := raft.NewInmemTransport("")
	snapshot := func(index uint64) string {
		sink, err := d.Snapshots.Create(1, index, 7, raft.Configuration{Servers: []raft.Server{{ID: "lb1-1", Address: "10.0.0.1:7400"}}}, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte(state)); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(snapshotsDir, sink.ID())
	}
	older, newest = snapshot(8), snapshot(15)
	if err := d.Logs.DeleteRange(1, 10); err != nil {
		t.Fatal(err)
	}
	return path, newest, older
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	const empty = `{"v":1,"state":{}}`
	drop := func(t *testing.T, path string) {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		state  string
		damage func(t *testing.T, path, newest, older string)
		want   string // in the error; "": it opens
	}{
		"intact": {empty, func(*testing.T, string, string, string) {}, ""},
		"state damaged": {empty, func(t *testing.T, path, newest, _ string) {
			flip(filepath.Join(newest, "state.bin"), 3)(t, path)
		}, "is damaged (CRC mismatch)"},
		"membership damaged": {empty, func(t *testing.T, path, newest, _ string) {
			flip(filepath.Join(newest, snapshotMeta), 90)(t, path)
		}, "is damaged (checksum mismatch)"},
		"metadata gone": {empty, func(t *testing.T, path, newest, _ string) { drop(t, filepath.Join(path, newest, snapshotMeta)) }, "is damaged"},
		"newest gone":   {empty, func(t *testing.T, path, newest, _ string) { drop(t, filepath.Join(path, newest)) }, "is damaged (entry 10 of 20, the snapshot ends at 8: log not found)"},
		"of a newer buoy": {`{"v":2,"members":7}`, func(*testing.T, string, string, string) {
		}, "version 2, this release reads 1: install the release that wrote it"},
		// The following states are valid: a crash leaves them behind, or the snapshot was stored without a checksum.
		"older half removed": {empty, func(t *testing.T, path, _, older string) { drop(t, filepath.Join(path, older, snapshotMeta)) }, ""},
		"no checksum":        {empty, func(t *testing.T, path, newest, _ string) { drop(t, filepath.Join(path, newest, snapshotSum)) }, ""},
		"half written": {empty, func(t *testing.T, path, _, _ string) {
			if err := os.Mkdir(filepath.Join(path, snapshotsDir, "7-18-1"+snapshotTmp), 0o700); err != nil {
				t.Fatal(err)
			}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			path, newest, older := dirWithSnapshots(t, tc.state)
			tc.damage(t, path, newest, older)
			d, err := Open(path, "web", "lb1")
			if tc.want != "" {
				if err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("error %v, want %q", err, tc.want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer closeDir(t, d)
			state, members, err := stateOn(d)
			if err != nil || state.Members["written"].Priority != 20 || len(members) != 1 {
				t.Errorf("state %+v, members %v, error %v", state.Members, members, err)
			}
			if strings.Contains(files(t, path), snapshotTmp) {
				t.Error("an incomplete snapshot is left")
			}
		})
	}
}
