package healthcheck

import (
	"slices"
	"time"
)

// Replace changes the checks to specs, without a moment in which a check is missing:
//
//   - A Spec without a Checker keeps the check of that name with its counter.
//   - A Spec with a known name begins with the status of the former check.
//   - A Spec with a new name has no status before Rise healthy or Fall hard failures in a row. Until then the checks
//     that are no longer in specs remain, so that the node does not seem eligible in between.
func (m *Monitor) Replace(specs []Spec) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	present := map[string]*check{}
	for _, c := range m.checks {
		present[c.tracker.spec.Name] = c
		c.leaving = true
	}
	var checks []*check
	for _, s := range specs {
		c := present[s.Name]
		delete(present, s.Name)
		if s.Checker != nil {
			t := newAddedTracker(s)
			if c != nil {
				c.stop()
				t = c.tracker.newReplacement(s, now)
			}
			c = newCheck(t)
			m.startCheck(c)
		}
		c.leaving = false
		checks = append(checks, c)
	}
	for _, c := range m.checks {
		if present[c.tracker.spec.Name] == c {
			checks = append(checks, c)
		}
	}
	m.checks = checks
	m.removeLeaving()
	m.changes.signal()
}

// removeLeaving stops the leaving checks once all others are decided. The caller holds the mutex.
func (m *Monitor) removeLeaving() {
	if slices.ContainsFunc(m.checks, func(c *check) bool { return !c.leaving && c.tracker.isUndecided() }) {
		return
	}
	m.checks = slices.DeleteFunc(m.checks, func(c *check) bool {
		if c.leaving {
			c.stop()
		}
		return c.leaving
	})
}
