package testutil

import (
	"os"
	"strings"
	"testing"
)

// UnsetBuoyVariables removes all variables that begin with BUOY_ until the test ends. `buoy demo` tells people to export
// one, and some tests have their own.
func UnsetBuoyVariables(t *testing.T) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "BUOY_") {
			t.Setenv(name, "") // restores the value afterwards
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
	}
}
