package view_test

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestMillis(t *testing.T) {
	for d, want := range map[time.Duration]float64{
		0: 0, 49 * time.Microsecond: 0, 51 * time.Microsecond: 0.1, 1234567 * time.Nanosecond: 1.2, 3 * time.Second: 3000,
	} {
		if got := view.RoundToMillis(d); got != want {
			t.Errorf("Millis(%v) = %v, want %v", d, got, want)
		}
	}
}
