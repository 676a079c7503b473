//go:build full

package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestPauseInMidClaim: the claim is cancelled before the operator gets an answer.
func TestPauseInMidClaim(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		time.Sleep(2 * time.Minute)
		w.cloud.setLatency(4 * time.Second)
		w.cloud.moveTo("elsewhere")
		before, writes := w.cloud.attempts(), len(w.cloud.writes())
		for end := time.Now().Add(time.Minute); w.cloud.attempts() == before && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		began := time.Now()
		w.pause()
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		if busy := w.cloud.attempts() > before; !busy || len(w.cloud.writes()) != writes {
			t.Fatal("the claim was not in flight")
		}
		w.stays(time.Minute)
		w.cloud.setLatency(0)
		w.resume()
		w.settles("lb1", 50*time.Millisecond)
		w.cloud.checkWrites(t)
	})
}

// TestPauseWithACloudThatCannotTell: there is nothing to check, and the status shows no error.
func TestPauseWithACloudThatCannotTell(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		w.pause()
		w.nodes["lb1"].fault()
		w.cloud.failAddress(testIP, errors.ErrUnsupported)
		time.Sleep(time.Minute)
		looks := w.cloud.checkCount()
		w.stays(2 * time.Minute)
		s := w.leader().Status()
		if a := s.Addresses[0]; a.State != view.AddressPaused || a.Error != "" || s.Members[1].State == view.StateMaster {
			t.Errorf("%s, %+v", s.Members[1].State, a)
		}
		if n := w.cloud.checkCount() - looks; n > 26 {
			t.Errorf("%d looks in ten minutes", n)
		}
		w.cloud.failAddress(testIP, nil)
		w.resume()
		w.settles("lb2", 50*time.Millisecond)
	})
}
