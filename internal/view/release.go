package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
)

// previousRelease is the only other release that may share a cluster with this one.
const previousRelease = "53f69bba"

// outdatedReleases are the releases before previousRelease. Their versions contain these names.
var outdatedReleases = []string{"8c10a5d", "384fc80", "9ea1f52", "18e0146"}

// runsOutdatedRelease reports whether the release of m is older than previousRelease. A build that lacks its version gives itself
// away by its report, which says nothing about the backends of its HAProxy, nor about the client path.
func (m Member) runsOutdatedRelease() bool {
	if m.Generation > 0 {
		return false
	}
	isNamed := slices.ContainsFunc(outdatedReleases, func(name string) bool { return strings.Contains(m.Version, name) })
	checksHAProxy := slices.ContainsFunc(m.Report.Checks, func(c fsm.Check) bool { return c.Name == "haproxy" })
	return isNamed || (checksHAProxy && m.Report.Service == nil && m.Report.Outside == nil)
}

// releaseFindings returns a warning for each member whose release is too old to share a cluster with this one.
func (s Status) releaseFindings() (found []Finding) {
	if own, _ := s.Own(); own.CatchingUp || s.Raft.Leader == "" { // The log may still name the releases of long ago.
		return nil
	}
	for _, m := range s.Members {
		if m.ID == s.Self || !m.runsOutdatedRelease() {
			continue
		}
		fact := fmt.Sprintf("%s runs buoy %s, which is too old to share a cluster with %s, so a failover may fail", m.ID, m.Version, s.Self)
		found = append(found, NewFinding(Outdated, fact).About(m.ID).
			Advise("upgrade %s now; the safe way is to upgrade all members to %s first, and then to this release", m.ID, previousRelease))
	}
	return found
}
