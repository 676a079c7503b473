package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/atomicfile"
)

func openDir(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := Open(path, "web", "lb1")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func closeDir(t *testing.T, d *Dir) {
	t.Helper()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDirKeepsItsServerID(t *testing.T) {
	path := filepath.Join(t.TempDir(), "not", "there", "yet")
	d := openDir(t, path)
	id := d.ServerID()
	if !strings.HasPrefix(id, "lb1-") || len(id) != len("lb1-")+8 {
		t.Errorf("ServerID %q, want lb1- and eight random digits", id)
	}
	closeDir(t, d)
	d = openDir(t, path)
	if d.ServerID() != id {
		t.Errorf("ServerID %s after reopening, was %s", d.ServerID(), id)
	}
	closeDir(t, d)

	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, path)
	defer closeDir(t, d)
	if d.ServerID() == id {
		t.Errorf("a wiped directory came back as %s", id)
	}
}

// TestDirOfNonMemberMayBeRenamed: a node that was never a member may get another name or cluster. The ServerID under
// which it left an earlier cluster is kept.
func TestDirOfNonMemberMayBeRenamed(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	if err := d.MarkLeft(false); err != nil {
		t.Fatal(err)
	}
	left := d.ServerID()
	closeDir(t, d)
	closeDir(t, openDir(t, path))
	for _, want := range [][2]string{{"web", "lb2"}, {"shop", "lb2"}} {
		if err := Check(path, want[0], want[1]); err != nil {
			t.Error(err)
		}
		d, err := Open(path, want[0], want[1])
		if err != nil {
			t.Fatal(err)
		}
		if d.Cluster != want[0] || !strings.HasPrefix(d.ServerID(), want[1]+"-") || d.Left != left {
			t.Errorf("identity %+v, want %v", d.identity, want)
		}
		closeDir(t, d)
	}
}

// TestAbsentMemberStartsAnew: a node that was removed only because it was absent has not left, even if it had left another
// cluster before.
func TestAbsentMemberStartsAnew(t *testing.T) {
	path := t.TempDir()
	for _, absent := range []bool{false, true} {
		d := openDir(t, path)
		if err := d.MarkLeft(absent); err != nil {
			t.Fatal(err)
		}
		former := d.ServerID()
		closeDir(t, d)
		if marked, err := readIdentity(path, leftFile); err != nil || marked.Format != 1 || marked.ServerID != former {
			t.Errorf("the mark is %+v, %v", marked, err)
		}
		d = openDir(t, path)
		if left := d.Left != ""; d.ServerID() == former || left == absent {
			t.Errorf("absent: %v; identity %+v, was %s", absent, d.identity, former)
		}
		closeDir(t, d)
	}
}

// TestStateOfFormerMemberIsArchived interrupts the archiving after each file. The stored mark has only the ServerID.
func TestStateOfFormerMemberIsArchived(t *testing.T) {
	state := []string{databaseFile, snapshotsDir, identityFile}
	for moved := range len(state) + 1 {
		path := t.TempDir()
		d := openDir(t, path)
		left := d.ServerID()
		if err := d.Stable.SetUint64(keyTerm, 7); err != nil {
			t.Fatal(err)
		}
		closeDir(t, d)
		former := filepath.Join(path, formerPrefix+left)
		err := errors.Join(os.Mkdir(former, 0o700), os.WriteFile(filepath.Join(path, leftFile), []byte(`{"server_id": "`+left+`"}`), 0o600))
		for _, name := range state[:moved] {
			err = errors.Join(err, os.Rename(filepath.Join(path, name), filepath.Join(former, name)))
		}
		if err != nil {
			t.Fatal(err)
		}
		d = openDir(t, path)
		if term, _ := d.Stable.GetUint64(keyTerm); term != 0 || d.ServerID() == left || d.Left != left {
			t.Errorf("%d files moved: term %d, identity %+v; was %s", moved, term, d.identity, left)
		}
		closeDir(t, d)
		closeDir(t, openDir(t, path))
		for _, name := range state {
			if _, err := os.Stat(filepath.Join(former, name)); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestDirIsForOneDaemon(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	if _, err := Open(path, "web", "lb1"); err == nil || !strings.Contains(err.Error(), "in use by another buoy daemon") {
		t.Errorf("opened twice: %v", err)
	}
	closeDir(t, d)
	closeDir(t, openDir(t, path)) // the refused Open left no lock
}

// TestDirRefusesDamagedOrForeign expects an error with the path and an unchanged directory.
func TestDirRefusesDamagedOrForeign(t *testing.T) {
	write := func(name, text string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			if err := os.WriteFile(filepath.Join(path, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	remove := func(name string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			if err := os.Remove(filepath.Join(path, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	truncate := func(size int64) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			if err := os.Truncate(filepath.Join(path, databaseFile), size); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, tc := range map[string]struct {
		cluster, node string
		damage        func(t *testing.T, path string)
		want          string
	}{
		"another cluster's":   {"db", "lb1", nil, "belongs to node lb1 of cluster web, the configuration says lb1 of db"},
		"another node's":      {"web", "lb2", nil, "belongs to node lb1 of cluster web, the configuration says lb2 of web"},
		"a newer version's":   {"web", "lb1", write(identityFile, `{"format": 2, "who": "x"}`), "newer buoy (format 2, this one knows 1)"},
		"identity torn":       {"web", "lb1", write(identityFile, `{"format": 1, "clus`), "is damaged"},
		"identity empty":      {"web", "lb1", write(identityFile, ""), "is damaged"},
		"identity without ID": {"web", "lb1", write(identityFile, `{"format": 1, "cluster": "web", "name": "lb1"}`), "is damaged"},
		"identity gone":       {"web", "lb1", remove(identityFile), "has raft state but no " + identityFile},
		"identity changed":    {"web", "lb1", write(identityFile, `{"format": 1, "cluster": "web", "name": "lb1", "server_id": "lb1-00000000", "sum": "00000000"}`), "is damaged"},
		"database gone":       {"web", "lb1", remove(databaseFile), "has lost its " + databaseFile},
		"database empty":      {"web", "lb1", truncate(0), databaseFile + " is damaged"},
		"database cut short":  {"web", "lb1", truncate(3 * 4096), databaseFile + " is damaged (it is truncated"},
		"first head damaged":  {"web", "lb1", flip(databaseFile, 70), databaseFile + " is damaged (first meta page"},
		"second head damaged": {"web", "lb1", flip(databaseFile, 4096+70), databaseFile + " is damaged (second meta page"},
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir()
			d := openDir(t, path)
			if err := d.Stable.SetUint64(keyTerm, 7); err != nil {
				t.Fatal(err)
			}
			closeDir(t, d)
			if tc.damage != nil {
				tc.damage(t, path)
			}
			before := files(t, path)
			for range 2 { // the first Open must not repair anything
				_, err := Open(path, tc.cluster, tc.node)
				if err == nil || !strings.Contains(err.Error(), tc.want) || !strings.Contains(err.Error(), path) {
					t.Fatalf("error %v, want %q and the path", err, tc.want)
				}
			}
			needsDatabase := strings.HasPrefix(tc.want, databaseFile) || strings.Contains(tc.want, "has raft state")
			if err := Check(path, tc.cluster, tc.node); needsDatabase != (err == nil) || (err != nil && !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("Check returned %v", err)
			}
			if after := files(t, path); after != before {
				t.Errorf("the refusal changed the directory from %s to %s", before, after)
			}
		})
	}
}

// TestCheckIgnoresOtherFiles uses a dangling link, because root can read every other file.
func TestCheckIgnoresOtherFiles(t *testing.T) {
	path := t.TempDir()
	closeDir(t, openDir(t, path))
	if err := os.Symlink("nowhere", filepath.Join(path, "lost+found")); err != nil {
		t.Fatal(err)
	}
	if err := Check(path, "web", "lb1"); err != nil {
		t.Error(err)
	}
}

// flip changes a bit of a file.
func flip(name string, at int64) func(*testing.T, string) {
	return func(t *testing.T, path string) {
		t.Helper()
		data, err := os.ReadFile(filepath.Join(path, name))
		if err != nil {
			t.Fatal(err)
		}
		data[at] ^= 1
		if err := os.WriteFile(filepath.Join(path, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// files lists the files below path with their modes.
func files(t *testing.T, path string) string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(path, p)
		out = append(out, rel+" "+info.Mode().String())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(out, ", ")
}

func TestDirSurvivesCrashDuringCreation(t *testing.T) {
	for name, crash := range map[string]func(path string) error{
		"a torn new database": func(path string) error {
			return os.WriteFile(atomicfile.DraftPath(filepath.Join(path, databaseFile)), make([]byte, 8192), 0o600)
		},
		"no identity yet": func(path string) error { return createBolt(filepath.Join(path, databaseFile)) },
		"a torn new identity": func(path string) error {
			return os.WriteFile(atomicfile.DraftPath(filepath.Join(path, identityFile)), []byte("{"), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir()
			if err := crash(path); err != nil {
				t.Fatal(err)
			}
			closeDir(t, openDir(t, path))
			for _, f := range []string{databaseFile, identityFile} {
				if _, err := os.Stat(atomicfile.DraftPath(filepath.Join(path, f))); err == nil {
					t.Errorf("the draft of %s is still there", f)
				}
			}
		})
	}
}

// TestDirIsPrivate: the files are private even if the directory is not, as with systemd's StateDirectory=.
func TestDirIsPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "made")
	closeDir(t, openDir(t, path))
	if err := os.Chmod(path, 0o755); err != nil {
		t.Fatal(err)
	}
	closeDir(t, openDir(t, path))
	want := ". drwxr-xr-x, identity.json -rw-------, lock -rw-------, raft.db -rw-------, snapshots drwx------"
	if got := files(t, path); got != want {
		t.Errorf("modes are\n%s, want\n%s", got, want)
	}
	fresh := filepath.Join(t.TempDir(), "fresh")
	closeDir(t, openDir(t, fresh))
	if got := files(t, fresh); !strings.HasPrefix(got, ". drwx------") {
		t.Errorf("a directory created by Open: %s", got)
	}
}

// stateOn returns the state and the members that a node would read from d.
func stateOn(d *Dir) (fsm.State, []raft.Server, error) {
	machine := fsm.New()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.LogLevel = raft.ServerID(d.ServerID()), "ERROR"
	_, trans := raft.NewInmemTransport("")
	members, err := raft.GetConfiguration(conf, machine, d.Logs, d.Stable, d.Snapshots, trans) // restores the snapshot
	if err != nil {
		return fsm.State{}, nil, err
	}
	var from uint64
	if snapshots, err := d.Snapshots.List(); err != nil {
		return fsm.State{}, nil, err
	} else if len(snapshots) > 0 {
		from = snapshots[0].Index
	}
	last, err := d.Logs.LastIndex()
	for i := from + 1; i <= last && err == nil; i++ {
		var l raft.Log
		if err = d.Logs.GetLog(i, &l); err == nil && l.Type == raft.LogCommand {
			machine.Apply(&l)
		}
	}
	return machine.State(), members.Servers, err
}

// entry returns a log entry with the command c.
func entry(t *testing.T, index, term uint64, c fsm.Command) *raft.Log {
	t.Helper()
	data, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data}
}
