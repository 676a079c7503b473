package daemon

import (
	"errors"
	"fmt"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/api"
)

func TestOutcomesOfClaims(t *testing.T) {
	wrapped := func(c assigner.Class) error { return fmt.Errorf("claim: %w", assigner.Errorf(c, "no")) }
	for _, tc := range []struct {
		out  assigner.Outcome
		err  error
		want api.ClaimOutcome
	}{
		{assigner.Outcome{}, nil, api.ClaimHeld},
		{assigner.Outcome{Moved: true}, nil, api.ClaimMoved},
		{assigner.Outcome{Moved: true, Unverified: true}, nil, api.ClaimMoved},
		{assigner.Outcome{}, wrapped(assigner.Pending), api.ClaimPending},
		{assigner.Outcome{}, wrapped(assigner.Own), api.ClaimOwnFault},
		{assigner.Outcome{}, wrapped(assigner.Shared), api.ClaimSharedFault},
		{assigner.Outcome{}, errors.New("of no class"), api.ClaimSharedFault},
		{assigner.Outcome{}, wrapped(assigner.NoRight), api.ClaimCancelled},
	} {
		if got := classifyOutcome(tc.out, tc.err); got != tc.want {
			t.Errorf("%+v, %v: %s, want %s", tc.out, tc.err, got, tc.want)
		}
	}
}
