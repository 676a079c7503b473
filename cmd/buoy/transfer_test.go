package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// The leader gives up a transfer first, and finds out that its token is the cause a moment later.
func TestFailedTransferWaitsForItsCause(t *testing.T) {
	givenUp := fsm.Refuse(fsm.RefusedGivenUp, "", "the address now belongs to lb2", "")
	for name, c := range map[string]struct {
		refusal    error
		knownAfter time.Duration
		want       string
	}{
		"the cause is known":         {givenUp, 0, "the token is revoked"},
		"the cause is late":          {givenUp, time.Second, "the token is revoked"},
		"there is no such cause":     {givenUp, time.Hour, `"buoy status" shows`},
		"other refusals do not wait": {fsm.Refusef("lb1 is drained"), time.Millisecond, `"buoy status" shows`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				get := func(context.Context) (s view.Status, _ error) {
					if time.Since(began) >= c.knownAfter {
						s.Problems = []view.Finding{view.NewFinding(view.CannotWrite, "the token is revoked")}
					}
					return s, nil
				}
				if err := explainFailedTransfer(t.Context(), io.Discard, get, c.refusal); !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %q, want %q", err, c.want)
				}
			})
		})
	}
}
