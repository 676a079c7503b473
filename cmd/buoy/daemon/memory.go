package daemon

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
)

// lockProgram reads the whole program file into memory, and keeps it there. When memory runs short, the kernel would drop its
// pages. The daemon would then wait for the disk for so long that the other members take its machine for lost. The pages that have
// not been used yet count too, because a standby has never run the code of a failover.
//
// It fails without the unit's LimitMEMLOCK. The heap is not locked: the unit keeps it out of swap.
func lockProgram() error {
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
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, start, end-start, 0); errno != 0 {
			failure = fmt.Errorf("mlock: %w", errno) // A smaller part may still fit within the limit.
		}
	}
	return failure
}
