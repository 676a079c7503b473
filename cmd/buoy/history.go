package main

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/view"
)

func newHistoryCommand(g *globals) *cobra.Command {
	var asJSON bool
	var since time.Time
	var newest int // how many moves to show; 0 means all
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show past moves of the address: when, why, and how long each stage took",
		Long: `Show the last hundred moves of the address, newest last.

    DETECT   from the fault, or the leader's last heartbeat, until detected
    ELECT    from then until the new leader could act
    BRIDGE   from then while the bridge served the clients, if it did
    CLAIM    from then until the cloud had accepted the move
    CONFIRM  from then until the cloud showed the new holder

TOTAL is their sum. A narrow terminal shows only that.

All members have the same history. It survives restarts.`,
		Example: `  buoy history
  buoy history -n 5
  buoy history --since 2d                     # or 14:30, "2026-12-20 14:30"
  buoy history --json | jq -r '.[-1].reason'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			moves, err := g.newClient().History(cmd.Context())
			if err != nil {
				return err
			}
			moves = slices.DeleteFunc(moves, func(m view.Transition) bool { return m.At.Before(since) })
			if newest > 0 {
				moves = moves[max(0, len(moves)-newest):]
			}
			out := cmd.OutOrStdout()
			if asJSON {
				return output.JSON(out, moves)
			}
			if len(moves) > 0 {
				output.History(out, moves)
				return nil
			}
			when := "yet"
			if !since.IsZero() {
				when = "since " + since.Format(time.DateTime)
			}
			output.Progress(cmd.ErrOrStderr(), "the address has not moved %s", when)
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().FuncP("lines", "n", "show only the newest `N` moves", func(text string) (err error) {
		newest, err = strconv.Atoi(text)
		if err != nil || newest < 1 {
			return errors.New("want 1 or more")
		}
		return nil
	})
	cmd.Flags().Func("since", "show only moves since this `time`, or within this duration", func(text string) (err error) {
		since, err = parseSince(text, time.Now())
		return err
	})
	return cmd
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
