package main

import "testing"

func TestModuleVersion(t *testing.T) {
	for recorded, want := range map[string]string{
		"":        "dev",
		"(devel)": "dev",
		"v1.2.3":  "1.2.3",
		"v0.0.0-20260301110000-abcdef012345+dirty": "0.0.0-20260301110000-abcdef012345+dirty",
	} {
		if got := formatModuleVersion(recorded); got != want {
			t.Errorf("%q: %q, want %q", recorded, got, want)
		}
	}
}
