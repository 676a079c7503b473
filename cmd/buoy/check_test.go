package main

import "testing"

func TestCheckLooksAtTheURLBehindASeverity(t *testing.T) {
	for entry, isValid := range map[string]bool{
		"critical file:/etc/buoy/pager":                                 true,
		"critical smtp://host/?from=buoy@example.com&to=me@example.com": true,
		"critical smtp://host/?from=buoy@example.com":                   false,
	} {
		if err := checkAlerts([]string{entry}); (err == nil) != isValid {
			t.Errorf("%s: %v", entry, err)
		}
	}
}
