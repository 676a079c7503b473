package diagnosis_test

import (
	"testing"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
)

func TestBackendTableStaysSmall(t *testing.T) {
	if table := diagnosis.NewBackendTable(make([]placement.BackendInUse, 100)); len(table.InUse) != 12 || table.More != 88 {
		t.Errorf("%d rows, and %d more", len(table.InUse), table.More)
	}
	if table := diagnosis.NewBackendTable(nil); table != nil {
		t.Errorf("a table without rows: %v", table)
	}
}
