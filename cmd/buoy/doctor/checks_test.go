package doctor

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/diagnosis"
)

// TestDoctorSaysWhatStatusSays: the doctor begins with the sentence and the remedy of the status, and adds the raw errors.
func TestDoctorSaysWhatStatusSays(t *testing.T) {
	d := &doctor{Config: &config.Config{Node: config.Node{ID: "lb1"}}}
	c := config.Check{Name: "haproxy", HAProxy: &config.HAProxyCheck{Socket: filepath.Join(t.TempDir(), "s")}}
	for _, cause := range []string{fsm.CauseHung, fsm.CauseStopping, fsm.CauseNoBackends, fsm.CauseMonitorURL} {
		status := diagnosis.DescribeCheck("lb1", fsm.Check{Name: c.Name, Cause: cause})
		got := d.explainHAProxyFailure(c, healthcheck.Result{Cause: cause, Output: "raw errors"})
		if got.Found != status.Fact()+" (raw errors)" || !strings.HasPrefix(got.Remedy, status.Remedy) || got.Repair != status.Repair {
			t.Errorf("%s: %+v, and the status has %+v", cause, got, status)
		}
	}
}
