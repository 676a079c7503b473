package diagnosis_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestRelayFaultEndsWithAReload(t *testing.T) {
	for name, tc := range map[string]struct{ tested, current, warnings int }{
		"the same process": {7, 7, 1}, "a new process": {7, 8, 0}, "an unknown tested process": {0, 8, 1}, "an unknown process": {7, 0, 1},
	} {
		s := healthy()
		fault := fsm.RelayFault{Member: "lb2", Kind: fsm.RelayNoHeader, Process: tc.tested}
		s.AddBridge(&s.Members[0], &fsm.Bridge{HasWorked: true, Faults: []fsm.RelayFault{fault}})
		s.Members[1].Process = tc.current
		if s.Complete(); len(s.Problems) != tc.warnings {
			t.Errorf("%s: people read %s", name, printNotices(s))
		}
	}
}

func TestBridgeLinesCannotAddAPort(t *testing.T) {
	for name, tc := range map[string]struct {
		ports    *fsm.ClientPorts
		warnings int
	}{
		"it serves that port elsewhere": {&fsm.ClientPorts{Served: [][2]uint16{{8443, 8443}}}, 1},
		"its ports are not known":       {nil, 1},
		"it lacks that port":            {&fsm.ClientPorts{Served: [][2]uint16{{80, 80}}}, 0},
	} {
		s := healthy()
		refused := fsm.RelayFault{Member: "lb2", Kind: fsm.RelayRefused, At: netip.MustParseAddrPort("10.114.0.3:8443")}
		s.AddBridge(&s.Members[0], &fsm.Bridge{HasWorked: true, Faults: []fsm.RelayFault{refused}})
		s.EditMember("lb2").Report.ClientPorts = tc.ports
		if s.Complete(); len(s.Problems) != tc.warnings {
			t.Errorf("%s: people read %s", name, printNotices(s))
		}
	}
}

// TestBridgeWithoutTarget: after all balancers have failed, the holder's is the first to serve again.
func TestBridgeWithoutTarget(t *testing.T) {
	s := viewtest.Faults(time.Now(), "hetzner")["bridged"]
	s.Members[0].Bridge, s.Findings = &view.Bridge{}, nil
	s.Complete()
	summary := s.Summarize()
	if s.Verdict() != "Clients are served by lb1" || !strings.Contains(summary, "serves again") {
		t.Error(summary)
	}
}
