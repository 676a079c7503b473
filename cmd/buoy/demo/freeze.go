package demo

import (
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// freeze records which leader the demo has frozen.
type freeze struct {
	leader    string
	successor string // the only healthy standby
	term      uint64 // the term of the frozen leader
	at        time.Time
}

// checkJournal returns an error if the cloud has received a write under the old term since the freeze. A refused write
// counts too.
func (f freeze) checkJournal(journal dotest.Journal) error {
	for _, w := range journal.Writes {
		if w.Arrived.After(f.at) && w.Epoch <= f.term {
			return fmt.Errorf("%s wrote to the cloud under its old term %d: %s %s", w.Node, w.Epoch, w.Method, w.Path)
		}
	}
	return nil
}
