package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	probeTimeout     = 3 * time.Second
	backupPrefix     = "before-recovery-"
	backupTimeLayout = "20060102-150405.000"
)

// Recovery is the result of Recover.
type Recovery struct {
	Backup string   // the path of a copy of the data directory
	Former []string // name and address of each other former member
	// LastEntry is when a leader has last written to the log of the former cluster. It is zero if the log is empty.
	LastEntry time.Time
}

// Probe contacts the member id, whose last address in the log is address.
type Probe func(ctx context.Context, id, address string) (fsm.Contact, error)

// Recover makes the node of d the only member of its cluster, at address, after the majority is lost. Its daemon must
// be stopped, and no former member may answer. mayRecover gets the newest state, and has the last word. An interrupted Recover may
// be repeated.
func Recover(ctx context.Context, d *Dir, address string, probe Probe, mayRecover func(fsm.State) error) (Recovery, error) {
	_, transport := raft.NewInmemTransport(raft.ServerAddress(address))
	defer func() { _ = transport.Close() }()
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.NoLegacyTelemetry = raft.ServerID(d.ServerID()), hclog.NewNullLogger(), true
	members, state, err := d.readMembers(c, transport)
	if err != nil {
		return Recovery{}, err
	}
	var r Recovery
	isMember := false
	for _, s := range members {
		if s.ID == c.LocalID {
			isMember = true
			continue
		}
		name := NodeName(string(s.ID))
		r.Former = append(r.Former, fmt.Sprintf("%s (%s)", name, s.Address))
		if err := checkIsSilent(ctx, probe, s, members); err != nil {
			return r, err
		}
	}
	if !isMember {
		return r, fsm.Refusef("%s is not a member of a cluster: there is nothing to recover", d.Name)
	}
	if err := mayRecover(state); err != nil {
		return r, err
	}
	var last raft.Log
	if index, err := d.Logs.LastIndex(); err == nil && d.Logs.GetLog(index, &last) == nil {
		r.LastEntry = last.AppendedAt
	}
	r.Backup, err = d.createBackup(time.Now())
	if err != nil {
		return r, fmt.Errorf("copy the data directory aside: %w", err)
	}
	if err := raiseTerm(d); err != nil {
		return r, fmt.Errorf("raise the term: %w", err)
	}
	alone := raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: c.LocalID, Address: raft.ServerAddress(address)},
	}}
	if err := raft.RecoverCluster(c, recoveredFSM{fsm.New(), d.ServerID()}, d.Logs, d.Stable, d.Snapshots, transport, alone); err != nil {
		return r, fmt.Errorf("rewrite the members: %w", err)
	}
	return r, nil
}

// recoveredFSM adds the fsm.Recovery to the snapshot of raft.RecoverCluster. So it is stored in one write with the new list of members.
type recoveredFSM struct {
	*fsm.FSM
	survivor string
}

// Snapshot is called by raft after it has applied the whole log.
func (f recoveredFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.MarkRecovered(f.survivor, time.Now())
	return f.FSM.Snapshot()
}

// readMembers returns the members of the cluster with their latest addresses, and the state after the last entry of the log.
func (d *Dir) readMembers(c *raft.Config, transport raft.Transport) ([]raft.Server, fsm.State, error) {
	newest := fsm.New()
	stored, err := raft.GetConfiguration(c, newest, d.Logs, d.Stable, d.Snapshots, transport) // This restores the snapshot.
	if err != nil {
		return nil, fsm.State{}, fmt.Errorf("read the members: %w", err)
	}
	if _, err := d.applyLog(newest); err != nil {
		return nil, fsm.State{}, fmt.Errorf("read the log: %w", err)
	}
	for i, s := range stored.Servers {
		stored.Servers[i].Address = raft.ServerAddress(cmp.Or(newest.Address(string(s.ID)), string(s.Address)))
	}
	return stored.Servers, newest.State(), nil
}

// checkIsSilent probes member, and returns a refusal if a node answers. That node need not be one of the known members.
func checkIsSilent(ctx context.Context, probe Probe, member raft.Server, known []raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := probe(ctx, string(member.ID), string(member.Address))
	if err != nil {
		return nil // A lost member does not answer.
	}
	id, address := cmp.Or(c.ID, string(member.ID)), cmp.Or(c.Member.Address, string(member.Address))
	if slices.ContainsFunc(known, func(s raft.Server) bool { return string(s.ID) == id }) {
		return fsm.Refusef("%s answers at %s: bring the majority back instead or, "+
			"if it is lost, stop the daemons of all other members first", NodeName(id), address)
	}
	return fsm.Refusef("%s answers at %s, and this node's data does not know that member. If it is a removed member, stop its daemon. "+
		"Otherwise this data is out of date: move the data directory away, start buoy, and run `buoy join --replace %[2]s`, "+
		"or recover the cluster there if it has lost its majority", NodeName(id), address)
}

func raiseTerm(d *Dir) error {
	term, err := d.Stable.GetUint64(keyTerm)
	if err != nil {
		return err
	}
	return d.Stable.SetUint64(keyTerm, term+fsm.RecoveryTermIncrease)
}

// createBackup copies the directory into a new directory inside it, and returns the path of the copy. For a directory in
// memory it returns "".
func (d *Dir) createBackup(now time.Time) (string, error) {
	if d.path == "" {
		return "", nil
	}
	to := filepath.Join(d.path, backupPrefix+now.Format(backupTimeLayout))
	if err := os.Mkdir(to, 0o700); err != nil {
		return "", err
	}
	for _, name := range []string{databaseFile, identityFile} {
		data, err := textfile.Read(filepath.Join(d.path, name), textfile.MaxDatabase)
		if err == nil {
			err = atomicfile.ReplacePrivate(filepath.Join(to, name), data, atomicfile.ThisUser)
		}
		if err != nil {
			return "", err
		}
	}
	if err := os.CopyFS(filepath.Join(to, snapshotsDir), os.DirFS(filepath.Join(d.path, snapshotsDir))); err != nil {
		return "", err
	}
	return to, errors.Join(atomicfile.SyncTree(to), atomicfile.SyncDir(d.path))
}
