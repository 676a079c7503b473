package view

// oldestGeneration is the lowest fsm.Generation that may share a cluster with this release.
const oldestGeneration = 1

// runsOutdatedRelease reports whether the release of m is too old to share a cluster with this one.
func (m Member) runsOutdatedRelease() bool {
	isLogged := m.Version != "" // Nothing is known yet about a member that is joining.
	return isLogged && m.Generation < oldestGeneration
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
		const format = "{subject} [runs|run] buoy %s, which is too old to share a cluster with %s, so a failover may fail"
		found = append(found, NewSharedFinding(Outdated, m.ID, format, m.Version, s.Self).
			adviseOnSubject("upgrade {subject} now. The safe way is to upgrade all members one release at a time"))
	}
	return found
}
