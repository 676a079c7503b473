package replica

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/peernet"
)

// idSeparator separates an address from an ID in raft's configuration. raft requires unique addresses, so the ID is appended
// if another member joined under the same address and has moved since.
const idSeparator = "#"

// addressOverride is an address at which this node has reached a member before the log had that address. The override counts
// until the address in the log differs from logged. It also expires, because the member may have moved back.
type addressOverride struct {
	address, logged string
	expires         time.Time
}

const overrideLifetime = 5 * time.Minute

// AddressOf returns the current address of the member id, "" if there is no such member.
func (r *Replica) AddressOf(id string) string {
	for _, s := range r.Servers() {
		if string(s.ID) == id {
			return string(s.Address)
		}
	}
	return ""
}

// ServerAddr returns the address that a raft transport dials for id: ID|host:port. For this node it is host:port,
// which raft announces as the leader's address.
func (r *Replica) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == r.Member.ID {
		return raft.ServerAddress(r.Member.Address), nil
	}
	if address := r.AddressOf(string(id)); address != "" {
		return peernet.StreamAddress(string(id), address), nil
	}
	return "", fmt.Errorf("%s is not in the raft configuration", id)
}

// ConfigAddress returns the address for the member id in raft's configuration, which never changes: see DESIGN.md.
func (r *Replica) ConfigAddress(id, address string) raft.ServerAddress {
	unique := raft.ServerAddress(address)
	for _, s := range r.configuredServers() {
		if string(s.ID) == id {
			return s.Address
		}
		if s.Address == raft.ServerAddress(address) {
			unique = raft.ServerAddress(address + idSeparator + id)
		}
	}
	return unique
}

// currentAddress returns the address at which s is found now.
func (r *Replica) currentAddress(s raft.Server) string {
	logged := r.loggedAddress(s)
	r.overridesMu.Lock()
	defer r.overridesMu.Unlock()
	if o := r.overrides[s.ID]; o.logged == logged && time.Now().Before(o.expires) {
		return o.address
	}
	delete(r.overrides, s.ID) // the log may return to the former address
	return logged
}

// loggedAddress returns the address of s in the log, or else the address under which s joined.
func (r *Replica) loggedAddress(s raft.Server) string {
	id, atStart := string(s.ID), ""
	if r.Raft.AppliedIndex() < r.StoredLog.Last {
		atStart = r.StoredLog.State.Address(id)
	}
	joined, _, _ := strings.Cut(string(s.Address), idSeparator)
	return cmp.Or(atStart, r.FSM.Address(id), joined)
}

// OverrideAddress overrides the address of the member id, which has answered at the new address. The leader later writes that address
// to the log. Moved returns the former address, and whether the new address differs from it.
func (r *Replica) OverrideAddress(id, address string) (was string, moved bool) {
	for _, s := range r.configuredServers() {
		if string(s.ID) != id {
			continue
		}
		was = r.currentAddress(s)
		if was == address {
			return was, false
		}
		r.overridesMu.Lock()
		defer r.overridesMu.Unlock()
		r.overrides[s.ID] = addressOverride{address, r.loggedAddress(s), time.Now().Add(overrideLifetime)}
		return was, true
	}
	return "", false
}
