package demo

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

func TestWriteUnderTheOldTermFailsTheDemo(t *testing.T) {
	f := freeze{leader: "lb3", term: 3, at: time.Now()}
	before, after := f.at.Add(-time.Second), f.at.Add(time.Second)
	for name, c := range map[string]struct {
		write   dotest.Write
		isStale bool
	}{
		"before the freeze":    {dotest.Write{Node: "lb3", Epoch: 3, Arrived: before}, false},
		"by the new leader":    {dotest.Write{Node: "lb2", Epoch: 4, Arrived: after}, false},
		"after a new election": {dotest.Write{Node: "lb3", Epoch: 5, Arrived: after}, false},
		"under the old term":   {dotest.Write{Node: "lb3", Epoch: 3, Arrived: after}, true},
	} {
		err := f.checkJournal(dotest.Journal{Writes: []dotest.Write{c.write}})
		if (err != nil) != c.isStale {
			t.Errorf("a write %s: %v", name, err)
		}
	}
}
