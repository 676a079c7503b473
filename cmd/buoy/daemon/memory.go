package daemon

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// lockProgram keeps the pages of the program file in memory once they have been used. When memory runs short, the kernel would
// drop them. The daemon would then wait for the disk for so long that the other members take its machine for lost.
//
// It fails without the unit's LimitMEMLOCK. The heap is not locked: the unit keeps it out of swap.
func lockProgram() error {
	const lockOnFault = 1                         // MLOCK_ONFAULT
	program, err := os.Readlink("/proc/self/exe") // It has the spelling of the list of mappings, even after an upgrade.
	if err != nil {
		return err
	}
	var failure error
	for line := range strings.Lines(proc.Of(os.Getpid()).Read("maps")) {
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil || !strings.HasSuffix(line, " "+program+"\n") {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK2, start, end-start, lockOnFault); errno != 0 {
			failure = fmt.Errorf("mlock2: %w", errno) // A smaller part may still fit within the limit.
		}
	}
	return failure
}
