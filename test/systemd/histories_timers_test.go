//go:build machines

package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// setupTimingLine gives a node the timers of a cluster that `buoy setup` has formed.
const setupTimingLine = "timing: {heartbeat: 900ms}"

// TestHistoryTemplateWithoutTiming: in a cloud, such a node joins and takes over, and the warning names the line that it lacks.
func TestHistoryTemplateWithoutTiming(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	for _, m := range []*machine{lb2, lb3} {
		m.leaveAndLoseTiming()
		m.run("buoy join " + lb1.address)
	}
	if f := lb1.awaitFindingCode(view.HealthWarning, view.Differs, lb3); !strings.Contains(f.Remedy, setupTimingLine) {
		t.Errorf("the remedy is %q", f.Remedy)
	}
	t.Log(lb3.run("buoy status"))
	lb3.wantFailure("buoy doctor", setupTimingLine)
	s.wantHolderAndMoves("lb1", 1)

	lb1.run("systemctl stop haproxy")
	holder := s.awaitAddressAt("lb2", "lb3")
	lb1.run("systemctl start haproxy")
	for _, m := range []*machine{lb2, lb3} {
		m.addTiming()
		m.awaitOwnReturn()
	}
	s.awaitGreen()
	s.wantHolderAndMoves(holder, 2)
}

// TestHistoryTemplateWithoutTimingOnLayer2: the join is refused, and succeeds with the line that the error names.
func TestHistoryTemplateWithoutTimingOnLayer2(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1, lb3 := s.machines[0], s.machines[2]
	lb3.leaveAndLoseTiming()
	lb3.wantFailure("buoy join "+lb1.address, setupTimingLine)
	lb3.addTiming()
	lb3.run("buoy join " + lb1.address)
	s.awaitGreen()
}

// leaveAndLoseTiming makes m a node without a cluster, whose buoy.yaml has no key timing.
func (m *machine) leaveAndLoseTiming() {
	m.t.Helper()
	m.run("buoy leave; sed -i '/^timing:/d' /etc/buoy/buoy.yaml; systemctl restart buoy")
}

func (m *machine) addTiming() {
	m.t.Helper()
	m.run("echo '" + setupTimingLine + "' >>/etc/buoy/buoy.yaml; systemctl restart buoy")
}
