package program

import (
	"bytes"
	"os"
)

// resetOOMScore resets the oom_score_adj in file if it is negative. A program inherits the daemon's protection
// (OOMScoreAdjust= in buoy.service); without the reset the kernel might kill the daemon instead of the program.
func resetOOMScore(file string) {
	if score, err := os.ReadFile(file); err == nil && bytes.HasPrefix(score, []byte("-")) {
		_ = os.WriteFile(file, []byte("0\n"), 0o644) // the program may have ended
	}
}
