package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestCheckWithoutAResult(t *testing.T) {
	if got := (view.Member{Checks: []view.Check{{Name: "haproxy"}}}).ChecksText(); got != "haproxy: no result yet" {
		t.Errorf("%q", got)
	}
}

// TestCutListOfBackends: a list that is cut says how much is left out.
func TestCutListOfBackends(t *testing.T) {
	check := fsm.Check{Name: "haproxy", OK: true, Missing: []string{"a", "b"}, MissingTotal: 1994}
	if got := view.NewMember(fsm.Member{}, &fsm.Report{Checks: []fsm.Check{check}}).ChecksText(); got != "haproxy ok without a, b and 1,992 more" {
		t.Error(got)
	}
}
