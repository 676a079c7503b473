package layer2

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// SetupError is a fault of the configuration, the interface or the capabilities of this process. It
// does not pass while the process runs, so trying again is useless.
type SetupError struct{ Err error }

// Error returns the cause, after the provider's name.
func (e *SetupError) Error() string { return "provider layer2: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *SetupError) Unwrap() error { return e.Err }

// checkCapabilities returns a *SetupError that names the capabilities that this process lacks.
func checkCapabilities() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return fmt.Errorf("read the capabilities of this process: %w", err)
	}
	var missing []string
	if sets[0].Effective&(1<<unix.CAP_NET_ADMIN) == 0 {
		missing = append(missing, "CAP_NET_ADMIN")
	}
	if sets[0].Effective&(1<<unix.CAP_NET_RAW) == 0 {
		missing = append(missing, "CAP_NET_RAW")
	}
	if len(missing) > 0 {
		names := strings.Join(missing, " and ")
		return &SetupError{fmt.Errorf("this process lacks %s: under systemd, AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW "+
			"and the same CapabilityBoundingSet= (/usr/share/doc/buoy/examples/buoy.service.d/layer2.conf); "+
			"in a container, add both and run as root (/usr/share/doc/buoy/docs/containers.md)", names)}
	}
	return nil
}
