package doctor

import (
	"context"
	"errors"

	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
)

// clock compares the clock with the cloud's.
func (d *doctor) clock(context.Context) []Finding {
	const check = "clock"
	switch _, err := d.drift(); {
	case errors.Is(err, hostcheck.ErrNoClock):
		return nil // d.members compares the members' clocks
	case errors.Is(err, hostcheck.ErrWrongClock):
		return []Finding{wrong(check, err, "")}
	case err != nil:
		return []Finding{skipped(check, "the API does not send the time: "+err.Error())}
	}
	return []Finding{fine(check, "within a minute of the API's")}
}
