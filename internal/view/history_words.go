package view

import (
	"slices"
	"time"
)

// FormatLength returns how long f has lasted. Of an outage, it returns only for how long clients were affected, without
// the time that the checks have needed afterwards.
func (f Fault) FormatLength() string {
	switch {
	case f.Until == nil:
		return "ongoing"
	case f.Health == HealthDegraded && len(f.Outages) > 0:
		return f.formatOutages()
	}
	return formatDuration(f.End(*f.Until).Sub(f.At), f.AtLeast)
}

// formatOutages returns for how long f has affected clients.
func (f Fault) formatOutages() string {
	isMinimum := slices.ContainsFunc(f.Outages, func(o Span) bool { return o.AtLeast })
	return formatDuration(measureSpans(f.Outages), isMinimum)
}

// formatDuration returns length for people, after "at least" if it is a minimum.
func formatDuration(length time.Duration, isMinimum bool) string {
	text := FormatMillis(RoundToMillis(length))
	if isMinimum {
		return "at least " + text
	}
	return text
}

// Explain returns the cause of f, and what it has meant for the clients. It says "may" where the status did.
func (f Fault) Explain() string {
	switch {
	case len(f.Outages) == 0 && f.Code == Bridged:
		return f.Fact + ". The bridge relayed its clients"
	case len(f.Outages) == 0:
		return f.Fact
	}
	length := " for " + f.formatOutages()
	if f.Health == HealthDegraded && f.Until != nil { // FormatLength says for how long.
		length = ""
	}
	switch {
	case f.IsOnlyDoubt():
		return f.Fact + ". Clients may have been affected" + length
	case slices.ContainsFunc(f.Outages, func(o Span) bool { return o.IsUncertain }):
		return f.Fact + ". Clients may have been affected" + length + ", and certainly were for a part of that time"
	}
	return f.Fact + ". Clients were affected" + length
}

// IsOnlyDoubt reports whether f has outages, and none of them is certain.
func (f Fault) IsOnlyDoubt() bool {
	return len(f.Outages) > 0 && !slices.ContainsFunc(f.Outages, func(o Span) bool { return !o.IsUncertain })
}
