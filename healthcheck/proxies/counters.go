package proxies

// traffic is what has happened at a backend between two readings.
type traffic struct {
	answers  int // of its servers, besides the 5xx of backup servers
	failures int // requests that reached no server, or got a 5xx from a backup server
	broken   int // requests that a server took and did not answer
	observed bool
	quiet    bool // HAProxy had no trouble with any connection
}

// restarted reports whether the counters of d have begun again since earlier. They usually do at a reload, but a
// `stats-file` carries them over.
func (d backendDetails) restarted(earlier backendDetails) bool {
	return d.line.requests < earlier.line.requests || d.line.failures < earlier.line.failures ||
		d.regular.answers < earlier.regular.answers || d.backup.answers < earlier.backup.answers
}

// since returns the traffic between an earlier reading and d. A counter that has fallen adds nothing: a server was deleted, or
// somebody has cleared the counters. proven says that the backend has worked before.
func (d backendDetails) since(earlier backendDetails, proven bool) traffic {
	backup5xx := rise(earlier.backup.answers5xx, d.backup.answers5xx)
	t := traffic{
		answers:  rise(earlier.regular.answers, d.regular.answers) + rise(earlier.backup.answers+backup5xx, d.backup.answers),
		failures: rise(earlier.line.failures, d.line.failures) + backup5xx,
		broken:   rise(earlier.line.brokenAnswers, d.line.brokenAnswers),
		observed: d.regular.observed > earlier.regular.observed,
	}
	t.quiet = t.failures+t.broken+rise(earlier.line.retries, d.line.retries) == 0
	if !d.line.tcp {
		return t
	}
	// In TCP mode HAProxy counts the bytes only when a connection ends. Until then, a connection without trouble must do.
	connections := rise(earlier.line.requests+t.failures, d.line.requests)
	switch {
	case t.answers > 0:
		t.answers = max(connections, 1)
	case proven && t.quiet && d.line.usable():
		t.answers = connections
	}
	return t
}

// rise returns by how much a counter has risen; 0 if it has fallen.
func rise(from, to int) int { return max(to-from, 0) }
