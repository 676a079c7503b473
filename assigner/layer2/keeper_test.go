package layer2

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestStopWaits: nothing may add the address after a release, not even a renewal that has begun before it.
func TestStopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &keeper{quit: make(chan struct{}), done: make(chan struct{})}
		ended := make(chan struct{})
		go func() { defer close(ended); k.stop() }()
		synctest.Wait()
		select {
		case <-ended:
			t.Error("stop has not waited")
		default:
		}
		if !k.isRunning() {
			t.Error("not alive although it runs")
		}
		close(k.done) // as run does when it returns
		<-ended
		if k.isRunning() {
			t.Error("alive although it has ended")
		}
	})
}

func TestScheduleOfAnnouncements(t *testing.T) {
	k := &keeper{seriesStart: 100 * time.Second}
	for _, want := range []int{0, 1, 2, 5, 10, 20, 40, 100, 160} {
		if got := int((k.nextAnnouncement() - k.seriesStart) / time.Second); got != want {
			t.Errorf("announcement %d at %d s, want %d", k.announced, got, want)
		}
		k.announced++
	}
}
