package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	dirFormat    = 1
	identityFile = "identity.json"
)

// identity says to which node the directory belongs. It is written last: a directory without it has never been used.
type identity struct {
	Format   int       `json:"format"`
	Cluster  string    `json:"cluster"`
	Name     string    `json:"name"`
	ServerID string    `json:"server_id"`
	Created  time.Time `json:"created"`
	// Left is the ServerID under which this node last left a cluster, "" if it never did.
	Left string `json:"left,omitempty"`
	// Absent is set in leftFile if the node was removed because it was absent.
	Absent bool `json:"absent,omitempty"`
	// RejoinAt is the address of a member of the recovered cluster, if this node has last left its cluster because of that one.
	RejoinAt string `json:"rejoin_at,omitempty"`
	// Sum is the checksum of the names and IDs. A stored identity may lack it.
	Sum string `json:"sum,omitempty"`
}

// computeChecksum returns the value for Sum. It must never cover more fields, or the stored sums would be wrong.
func (id identity) computeChecksum() string {
	fields := strings.Join([]string{id.Cluster, id.Name, id.ServerID, id.Left}, "\n")
	return fmt.Sprintf("%08x", computeCRC([]byte(fields)))
}

// writeFirstIdentity writes the identity of a new directory. It refuses a directory with raft state: that directory has lost
// its identity, and the node must not vote again under a new ServerID.
func writeFirstIdentity(path string, id identity, store store, snapshots snapshotStore) error {
	used, err := raft.HasExistingState(store, store, snapshots)
	if err != nil {
		return err
	}
	if used {
		return remedy.Add(fmt.Errorf("it has raft state but no %s", identityFile), "restore that file, or "+rejoinRemedy)
	}
	id.Sum = id.computeChecksum()
	return writeJSON(filepath.Join(path, identityFile), id)
}

func newIdentity(clusterName, name string) identity {
	return identity{
		Format: dirFormat, Cluster: clusterName, Name: name,
		ServerID: fmt.Sprintf("%s-%08x", name, rand.Uint32()), Created: time.Now().UTC(),
	}
}

// loadIdentity returns the identity in the directory. Its ServerID is empty if the node needs a new identity. It refuses a
// directory of another node, and a directory without its database: a new database would forget the node's votes.
func loadIdentity(path, clusterName, name string) (identity, error) {
	id, err := readIdentity(path, identityFile)
	if err != nil || id.ServerID == "" {
		return id, err
	}
	if _, err := os.Stat(filepath.Join(path, databaseFile)); errors.Is(err, fs.ErrNotExist) {
		return identity{}, remedy.Add(fmt.Errorf("it has lost its %s", databaseFile), "restore that file, or "+rejoinRemedy)
	}
	switch {
	case id.Cluster == clusterName && id.Name == name:
		return id, nil
	case wasNeverMember(path): // the node was started before its configuration was right
		return identity{Left: id.Left}, nil
	}
	return identity{}, remedy.Add(fmt.Errorf("it belongs to node %s of cluster %s, the configuration says %s of %s",
		id.Name, id.Cluster, name, clusterName), "use another data_dir, or correct the configuration")
}

// wasNeverMember reports whether the database is valid and raft has not written to it.
func wasNeverMember(path string) bool {
	buckets, err := readBolt(filepath.Join(path, databaseFile))
	return err == nil && len(buckets["logs"]) == 0 && len(buckets["conf"]) == 1 // The only key is formatKey.
}

// readIdentity returns the identity in a file, or the zero identity if the file does not exist.
func readIdentity(path, file string) (identity, error) {
	data, err := textfile.Read(filepath.Join(path, file), textfile.MaxRecord)
	if errors.Is(err, fs.ErrNotExist) {
		return identity{}, nil
	}
	if err != nil {
		return identity{}, err
	}
	var id identity
	err = json.Unmarshal(data, &id)
	hasWrongSum := id.Sum != "" && id.Sum != id.computeChecksum()
	switch {
	case err == nil && id.Format > dirFormat:
		return identity{}, remedy.Add(fmt.Errorf("written by a newer buoy (format %d, this one knows %d)",
			id.Format, dirFormat), "install that version")
	case err == nil && (id.ServerID == "" || hasWrongSum):
		err = errDamaged
	}
	if err != nil {
		return identity{}, newDamagedError(file, err)
	}
	return id, nil
}

// NodeName returns the node name in a ServerID, without the random suffix.
func NodeName(id string) string {
	if i := strings.LastIndexByte(id, '-'); i > 0 {
		return id[:i]
	}
	return id
}
