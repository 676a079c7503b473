package variant

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestStepClockWritesTheOffset(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clock")
	for _, offset := range []time.Duration{0, time.Hour, -10 * 365 * 24 * time.Hour} {
		if err := StepClock(file, offset); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(file)
		if err != nil || len(data) != 8 || time.Duration(binary.NativeEndian.Uint64(data)) != offset {
			t.Errorf("after StepClock(%v): % x, %v", offset, data, err)
		}
	}
	if err := os.WriteFile(file, []byte("not a clock"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := StepClock(file, time.Hour); err == nil || !strings.Contains(err.Error(), "11 bytes") {
		t.Errorf("StepClock of a stranger's file: %v", err)
	}
}
