package demo

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
)

// statusTimeout keeps a frozen daemon from freezing the table.
const statusTimeout = 500 * time.Millisecond

// refreshTable updates the table below the timeline until ctx ends. Only a terminal gets the table.
func (d *demo) refreshTable(ctx context.Context) {
	if output.Width(d.screen.out) == 0 {
		return
	}
	for clock.Sleep(ctx, refreshInterval) == nil {
		d.screen.setTable(buildStatusTable(ctx, d.cluster))
	}
	d.screen.setTable(nil)
}

// buildStatusTable returns the rows of the table, from the status of the first member that answers.
func buildStatusTable(ctx context.Context, c *sandbox.Cluster) []string {
	for _, n := range c.Nodes() {
		limited, cancel := context.WithTimeout(ctx, statusTimeout)
		status, err := n.Status(limited)
		cancel()
		if err != nil || len(status.Members) == 0 {
			continue
		}
		rows := []string{"", fmt.Sprintf("  %s is on %s; %s leads in term %d",
			sandbox.Address, cmp.Or(c.Holder(), "no member"), cmp.Or(status.Raft.Leader, "nobody"), status.Raft.Term)}
		for _, m := range status.Members {
			rows = append(rows, fmt.Sprintf("  %s  %-11s  priority %-3d  %s", m.ID, m.State, m.EffectivePriority, m.Reason))
		}
		return rows
	}
	return []string{"", "  no member answers"}
}
