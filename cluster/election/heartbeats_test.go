package election

import (
	"slices"
	"testing"
	"time"
)

func TestSteadyLinks(t *testing.T) {
	h := &heartbeatHistory{silenceLimit: time.Hour, timer: time.NewTimer(time.Hour)}
	now := time.Now()
	var steady []bool
	for _, pause := range []time.Duration{time.Minute, 50 * time.Minute, time.Second, 6 * time.Second, 6 * time.Second, 6 * time.Second} {
		now = now.Add(pause)
		h.record(3, now)
		steady = append(steady, h.currentContact("lb1").steady)
	}
	if want := []bool{true, false, false, true, true, true}; !slices.Equal(steady, want) {
		t.Errorf("steady: %v, want %v", steady, want)
	}
}
