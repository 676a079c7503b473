package view

import "slices"

// Severity says how urgently an alert needs a person.
type Severity string

// The values of Severity.
const (
	// SeverityInfo: nothing is wrong, as after a planned move.
	SeverityInfo Severity = "info"
	// SeverityWarning: something has failed, or the next failover might not work.
	SeverityWarning Severity = "warning"
	// SeverityCritical: clients are not served, or may not be.
	SeverityCritical Severity = "critical"
)

// Severities has the values of Severity, the lowest first.
var Severities = []Severity{SeverityInfo, SeverityWarning, SeverityCritical}

// IsBelow reports whether s is less urgent than other. The empty Severity is below all others.
func (s Severity) IsBelow(other Severity) bool {
	return slices.Index(Severities, s) < slices.Index(Severities, other)
}

// Max returns the more urgent of s and other.
func (s Severity) Max(other Severity) Severity {
	if s.IsBelow(other) {
		return other
	}
	return s
}

// RateAlert returns the severity of the alert about a finding with this Meaning. A red finding without an alert of its
// own is only a warning, because the alert about the outage has come minutes earlier.
func (m Meaning) RateAlert() Severity {
	switch {
	case m.Alert.Kind != "" && m.Outcome.isOutage():
		return SeverityCritical
	case m.NeedsNoAction:
		return SeverityInfo
	}
	return SeverityWarning
}
