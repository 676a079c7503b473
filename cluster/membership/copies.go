package membership

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// copyWarningLifetime is how long a warning about a copied data directory is shown. Each announcement of the copy renews
	// it.
	copyWarningLifetime = time.Minute
	// restoreWarningLifetime is how long a warning about a restored data directory is shown.
	restoreWarningLifetime = time.Hour
)

// Warnings are the current warnings for the operator.
type Warnings struct {
	mu       sync.Mutex
	found    map[string]warning     // by the key given to Add
	contacts map[string]fsm.Contact // the last Contact of each member, by ID
}

type warning struct {
	view.Finding
	until time.Time
}

// Add shows a warning for the time lasting, in place of an earlier warning with the same key. It reports whether the warning
// is new.
func (w *Warnings) Add(key string, f view.Finding, lasting time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	fresh := !w.found[key].IsSame(f) || w.found[key].until.Before(now)
	w.found[key] = warning{f, now.Add(lasting)}
	return fresh
}

// Forget deletes the warnings that have expired, and the contacts of the nodes for which hasLeft returns true.
func (w *Warnings) Forget(hasLeft func(id string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.found, func(_ string, found warning) bool { return found.until.Before(time.Now()) })
	maps.DeleteFunc(w.contacts, func(id string, _ fsm.Contact) bool { return hasLeft(id) })
}

// Current returns the current warnings, sorted by text.
func (w *Warnings) Current() (current []view.Finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, found := range w.found {
		if found.until.After(time.Now()) {
			current = append(current, found.Finding)
		}
	}
	slices.SortFunc(current, func(a, b view.Finding) int { return cmp.Compare(a.Text, b.Text) })
	return current
}

// refuseCopy returns an error if two processes answer for the member of c, which means that its data directory was copied.
func (m *Manager) refuseCopy(ctx context.Context, c fsm.Contact) error {
	if c.ID == m.Member.ID && c.Boot != m.Boot {
		return m.reportCopy(c.Name, m.Member.Address, c.Member.Address)
	}
	known := m.AddressOf(c.ID)
	if known == "" || known == c.Member.Address {
		return nil
	}
	other, err := m.Peers.Probe(ctx, c.ID, known)
	if err != nil || other.Boot == c.Boot {
		return nil
	}
	// Tell each machine about the other: neither can find out by itself. refuseCopy answers there, too.
	_ = m.Peers.Join(ctx, c.ID, c.Member.Address, other)
	_ = m.Peers.Join(ctx, other.ID, other.Member.Address, c)
	return m.reportCopy(c.Name, known, c.Member.Address)
}

// reportCopy records that two processes have the same ServerID, and returns a refusal.
func (m *Manager) reportCopy(name, one, other string) error {
	addresses := []string{one, other}
	slices.Sort(addresses)
	f := view.NewFinding(view.CopiedData, fmt.Sprintf("%s runs on two machines, at %s and at %s, with copies of one data directory", name, addresses[0], addresses[1])).
		Because("two machines", addresses).
		Advise("stop buoy on one of them, move its data directory away, and let it join as a new node").About(name)
	if m.Warnings.Add(name+" copied", f, copyWarningLifetime) {
		m.Log.Warn("two machines use copies of one data directory", "member", name, "addresses", addresses)
	}
	return fsm.Refusef("%s", f.Text)
}

// WarnIfRestored warns about a member that has lost entries which it had applied: its data directory is an old copy. The
// member may still vote, like any member that is behind.
func (m *Manager) WarnIfRestored(c fsm.Contact) {
	m.Warnings.mu.Lock()
	before := m.Warnings.contacts[c.ID]
	m.Warnings.contacts[c.ID] = c
	m.Warnings.mu.Unlock()
	if before.Boot == "" || before.Boot == c.Boot || c.LastIndex >= before.AppliedIndex {
		return
	}
	f := view.NewFinding(view.CopiedData, c.Name+" has lost entries that it had applied, as if its data directory had been restored from a backup").
		Because("restored").
		Advise("stop buoy there, move the data directory away, start buoy, and join with the address of another member: %s",
			remedy.Command("buoy join --replace ADDR"))
	m.Warnings.Add(c.ID+" restored", f.About(c.Name), restoreWarningLifetime)
	m.Log.Warn("a member has lost entries that it had applied", "member", c.Name, "last", c.LastIndex, "applied", before.AppliedIndex)
}
