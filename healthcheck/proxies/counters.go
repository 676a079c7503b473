package proxies

// traffic is what has happened at a backend between two readings.
type traffic struct {
	answers   int  // answers of its servers, except the 5xx of backup servers
	failures  int  // requests that reached no server, or got a 5xx from a backup server
	broken    int  // requests that a server took and did not answer
	observed  bool // HAProxy's `observe` has found too many errors
	errorFree bool // HAProxy had no trouble with any connection
}

// hasResetCounters reports whether the counters of d have been reset since the earlier reading. A reload usually resets
// them, but a `stats-file` carries them over.
func (d backendDetails) hasResetCounters(earlier backendDetails) bool {
	return d.line.requests < earlier.line.requests || d.line.failures < earlier.line.failures ||
		d.regular.answers < earlier.regular.answers || d.backup.answers < earlier.backup.answers
}

// trafficSince returns the traffic between an earlier reading and d. A counter that has fallen adds nothing: a server was
// deleted, or somebody has cleared the counters. proven says that the backend has worked before.
func (d backendDetails) trafficSince(earlier backendDetails, proven bool) traffic {
	backup5xx := counterIncrease(earlier.backup.answers5xx, d.backup.answers5xx)
	t := traffic{
		answers: counterIncrease(earlier.regular.answers, d.regular.answers) +
			counterIncrease(earlier.backup.answers+backup5xx, d.backup.answers),
		failures: counterIncrease(earlier.line.failures, d.line.failures) + backup5xx,
		broken:   counterIncrease(earlier.line.brokenAnswers, d.line.brokenAnswers),
		observed: d.regular.observed > earlier.regular.observed,
	}
	t.errorFree = t.failures+t.broken+counterIncrease(earlier.line.retries, d.line.retries) == 0
	if !d.line.tcp {
		return t
	}
	// In TCP mode HAProxy counts the bytes only when a connection ends. Until then, a connection without errors counts as
	// an answer.
	connections := counterIncrease(earlier.line.requests+t.failures, d.line.requests)
	switch {
	case t.answers > 0:
		t.answers = max(connections, 1)
	case proven && t.errorFree && d.line.hasUsableServer():
		t.answers = connections
	}
	return t
}

// counterIncrease returns by how much a counter has risen; 0 if it has fallen.
func counterIncrease(from, to int) int { return max(to-from, 0) }
