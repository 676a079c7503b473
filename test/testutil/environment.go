package testutil

import (
	"os"
	"strings"
	"syscall"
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

// UnsetProxyVariables is for the TestMain of a package whose tests use URLs with hosts other than loopback addresses. A test
// cannot unset the variables itself, because net/http reads them only once.
func UnsetProxyVariables() {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"} {
		_ = os.Unsetenv(name) // It cannot fail on Linux.
	}
}

// UseCommonUmask sets the umask of the whole test process to 022. It is for tests in which buoy judges the modes of files and
// directories that t.TempDir or a script has made.
func UseCommonUmask() { syscall.Umask(0o022) }
