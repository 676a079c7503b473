package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// faultsFile has the last faults that the node has seen.
const faultsFile = "faults.json"

// ReadFaults decodes what WriteFaults has last stored into faults. It changes nothing if there is no such file.
func (d *Dir) ReadFaults(faults any) error {
	data, err := textfile.Read(filepath.Join(d.path, faultsFile), textfile.MaxFaults)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer redact.RemoveQueries(faults) // Stored outputs of checks may have the query of a URL.
	return json.Unmarshal(data, faults)
}

// WriteFaults stores faults as JSON.
func (d *Dir) WriteFaults(faults any) error {
	return writeJSON(filepath.Join(d.path, faultsFile), faults)
}
