package main

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

func newHistoryCommand(g *globals) *cobra.Command {
	var o historyCommand
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show past failovers, with their causes and durations",
		Long: `Show the last 100 moves of the address, newest last. The history is the same on all members, and
survives restarts. More than three addresses that move together are one line; a site with many addresses
keeps about 8 moves of each. TOTAL is the sum of these stages, which a narrow terminal leaves out:

  DETECT   from the first sign of the fault until it was confirmed
  ELECT    electing a new leader
  BRIDGE   waiting while the bridge served the clients, if it did
  WAIT     waiting although the fault was certain, as for an eligible member
  CLAIM    waiting for the cloud to accept the move
  CONFIRM  waiting for the cloud to show the new holder

--faults adds the last 100 faults and outages, including those that caused no move, such as a lost standby.
Each member records what it sees, so what only a member that is down has seen is missing. A time in which
buoy did not run here, and of which no other member knows, is listed as unknown.`,
		Example: `  buoy history
  buoy history -n 5
  buoy history --faults --since 22:00
  buoy history --since 2d                     # or 14:30, "2026-12-20 14:30"
  buoy history --json | jq -r '.[-1].reason'`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd, g.newClient()) },
	}
	cmd.Flags().BoolVar(&o.withFaults, "faults", false, "also show faults, including those that caused no move")
	cmd.Flags().BoolVar(&o.asJSON, "json", false, "print JSON")
	cmd.Flags().FuncP("lines", "n", "show only the newest `N` moves", func(text string) (err error) {
		o.newest, err = strconv.Atoi(text)
		if err != nil || o.newest < 1 {
			return errors.New("want 1 or more")
		}
		return nil
	})
	cmd.Flags().Func("since", "show only moves since this `time`, or within this duration", func(text string) (err error) {
		o.since, err = parseSince(text, time.Now())
		return err
	})
	return cmd
}

// historyCommand holds the flags of `buoy history`.
type historyCommand struct {
	asJSON, withFaults bool
	since              time.Time
	newest             int // how many lines to show; 0 means all
}

func (c *historyCommand) run(cmd *cobra.Command, client *api.Local) error {
	past, err := c.fetchTimeline(cmd.Context(), client)
	if err != nil {
		return err
	}
	events := past.Events(c.since)
	if !c.asJSON {
		events = past.EventsForPeople(c.since, time.Now())
	}
	if c.newest > 0 {
		events = events[max(0, len(events)-c.newest):]
	}
	moves := []view.Move{}
	for _, e := range events {
		if e.Move != nil {
			moves = append(moves, *e.Move)
		}
	}
	out := cmd.OutOrStdout()
	switch {
	case c.asJSON && c.withFaults:
		return output.JSON(out, events)
	case c.asJSON:
		return output.JSON(out, moves)
	case len(events) == 0 && c.since.IsZero():
		output.Progress(cmd.ErrOrStderr(), "the address has not moved yet")
	case len(events) == 0:
		output.Progress(cmd.ErrOrStderr(), "the address has not moved since %s", c.since.Format(time.DateTime))
	case c.withFaults:
		output.Events(out, events)
	default:
		output.History(out, moves)
	}
	return nil
}

// fetchTimeline returns what the flags ask for. Plain JSON has neither causes nor faults.
func (c *historyCommand) fetchTimeline(ctx context.Context, client *api.Local) (view.Timeline, error) {
	if c.withFaults {
		return client.Timeline(ctx)
	}
	if c.asJSON {
		moves, err := client.History(ctx)
		return view.Timeline{Moves: moves}, err
	}
	past, err := client.Timeline(ctx)
	return view.Timeline{Moves: past.Moves}, err
}

// parseSince parses the value of --since: a time, or a duration before now. A time of day without a date means its most
// recent occurrence.
func parseSince(text string, now time.Time) (time.Time, error) {
	if d, err := config.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil && d > 0 {
		return now.Add(-d), nil
	}
	today := now.Format(time.DateOnly) + " "
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, nil
		}
		if t, err := time.ParseInLocation(layout, today+text, now.Location()); err == nil {
			if t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, nil
		}
	}
	return time.Time{}, errors.New(`want a duration such as 2h or 1d, or a time such as 14:30 or "2026-12-20 14:30"`)
}
