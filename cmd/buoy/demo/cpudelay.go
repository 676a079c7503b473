package demo

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	sampleInterval = 10 * time.Millisecond
	// maxHarmlessDelay is the longest wait for a CPU that hardly changes the measured times.
	maxHarmlessDelay = 100 * time.Millisecond
)

// cpuDelayMeter records the longest time that this process has had to wait for a CPU. It is safe for concurrent use.
type cpuDelayMeter struct{ maxDelay atomic.Int64 }

// measure sleeps again and again until ctx ends, and records how late it wakes up.
func (m *cpuDelayMeter) measure(ctx context.Context) {
	for {
		begun := time.Now()
		if clock.Sleep(ctx, sampleInterval) != nil {
			return
		}
		late := time.Since(begun) - sampleInterval
		m.maxDelay.Store(max(m.maxDelay.Load(), int64(late)))
	}
}

// reset forgets the delays measured so far.
func (m *cpuDelayMeter) reset() { m.maxDelay.Store(0) }

// describeOverload returns a warning if the waits for a CPU have distorted the times since the last reset, and otherwise
// "".
func (m *cpuDelayMeter) describeOverload() string {
	late := time.Duration(m.maxDelay.Load())
	if late < maxHarmlessDelay {
		return ""
	}
	return fmt.Sprintf("this machine is busy, and a program waited %v for a CPU: an idle machine shows better times", late.Round(time.Millisecond))
}
