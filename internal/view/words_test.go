package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestFormatCount(t *testing.T) {
	for n, want := range []string{"0 connections", "1 connection", "2 connections"} {
		if got := view.FormatCount(n, "connection"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
