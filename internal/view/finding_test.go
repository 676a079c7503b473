package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestQuotedTextIsNoCommand(t *testing.T) {
	f := view.NewFinding(view.Other, "a fact").Advise("if the API is at %q, run %s", "http://stranger", remedy.Reload)
	if f.Command != "buoy reload" || len(f.Commands) != 1 {
		t.Errorf("%q", f.Commands)
	}
}
