package datadir

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/buoy-lb/buoy/internal/textfile"
)

const cloudIDFile = "machine.json"

// CloudID is what the cloud calls this machine. It is valid until the next boot: the disk may then be in another
// machine, or a copy.
type CloudID struct {
	Boot     string `json:"boot"`
	Provider string `json:"provider"`
	ID       int64  `json:"id"`
}

type storedCloudID struct {
	CloudID
	Sum string `json:"sum"`
}

func (c CloudID) sum() string {
	return fmt.Sprintf("%08x", checksum(fmt.Append(nil, c.Boot, c.Provider, c.ID)))
}

// CloudID returns what SetCloudID has stored last; the zero CloudID if that cannot be read, because it can be found out
// again.
func (d *Dir) CloudID() CloudID {
	var c storedCloudID
	data, err := textfile.Read(filepath.Join(d.path, cloudIDFile), textfile.MaxRecord)
	if err != nil || json.Unmarshal(data, &c) != nil || c.Sum != c.sum() {
		return CloudID{}
	}
	return c.CloudID
}

// SetCloudID stores c in a file of its own, which older builds ignore.
func (d *Dir) SetCloudID(c CloudID) error {
	return writeJSON(filepath.Join(d.path, cloudIDFile), storedCloudID{c, c.sum()})
}
