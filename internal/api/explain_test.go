package api

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

// TestLocalPermission checks only the text, because tests may run as root, for which modes do not apply.
func TestLocalPermission(t *testing.T) {
	err := explainLocalError("/run/buoy/buoy.sock", fmt.Errorf("dial: %w", fs.ErrPermission))
	if !strings.Contains(err.Error(), "add yourself to group buoy, or use sudo") {
		t.Error(err)
	}
}
