package view_test

import (
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/releases"
)

func TestOutdatedReleaseIsNamed(t *testing.T) {
	for name, tc := range map[string]struct {
		member   fsm.Member
		outdated bool
	}{
		"an older build":                          {fsm.Member{Version: "unknown"}, true},
		"the previous release":                    {fsm.Member{Version: releases.Newest, Generation: 1}, false},
		"this release":                            {fsm.Member{Version: "unknown", Generation: fsm.Generation}, false},
		"a member that the log does not have yet": {fsm.Member{}, false},
	} {
		if finding, found := findOutdated(tc.member); found != tc.outdated {
			t.Errorf("%s: %+v", name, finding)
		}
	}
}

// findOutdated returns the warning of another member about the release of m.
func findOutdated(m fsm.Member) (view.Finding, bool) {
	m.Name = "lb2"
	s := view.Status{Self: "lb1", Raft: view.Raft{Leader: "lb1"}, Members: []view.Member{view.NewMember(m, &fsm.Report{})}}
	s.Complete()
	i := slices.IndexFunc(s.Problems, func(f view.Finding) bool { return f.Code == view.Outdated })
	if i < 0 {
		return view.Finding{}, false
	}
	return s.Problems[i], true
}
