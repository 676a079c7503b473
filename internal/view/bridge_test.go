package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/fsm"
)

func TestRelayFaultEndsWithAReload(t *testing.T) {
	for name, tc := range map[string]struct{ tested, current, warnings int }{
		"the same process": {7, 7, 1}, "a new process": {7, 8, 0}, "an older bridge": {0, 8, 1}, "an unknown process": {7, 0, 1},
	} {
		s := healthy()
		s.Members[0].AddBridge(&fsm.Bridge{HasWorked: true, Faults: []fsm.RelayFault{{Member: "lb2", Kind: fsm.RelayNoHeader, Process: tc.tested}}})
		s.Members[1].Process = tc.current
		if s.Complete(); len(s.Problems) != tc.warnings {
			t.Errorf("%s: people read %s", name, printNotices(s))
		}
	}
}
