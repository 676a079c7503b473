package demo

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
)

// reportClients waits until one of holders serves the clients, and prints what the clients got during this step.
func (d *demo) reportClients(ctx context.Context, holders ...string) error {
	if err := d.waitUntilServedBy(ctx, holders...); err != nil {
		return err
	}
	d.screen.printResult("%s serves the clients; %s", d.cluster.Holder(), describeOutage(d.client.Reset()))
	return nil
}

// describeOutage returns how many requests failed, and how long the service was down.
func describeOutage(o sandbox.Outage) string {
	if o.Failed == 0 {
		return fmt.Sprintf("none of %d requests failed", o.Requests)
	}
	return fmt.Sprintf("%d of %d requests failed, down for %d ms", o.Failed, o.Requests, o.Down.Milliseconds())
}

// waitUntilServedBy waits until one of holders has the address, leads, and has served a request. If buoy delays a move
// meanwhile, the screen gets buoy's reason.
func (d *demo) waitUntilServedBy(ctx context.Context, holders ...string) error {
	defer d.screen.setWaitReason("")
	err := sandbox.Poll(ctx, strings.Join(holders, " or ")+" to hold the address and lead", func(ctx context.Context) error {
		status, err := d.lb1.Status(ctx)
		if err != nil {
			return err
		}
		d.screen.setWaitReason(findWaitReason(status))
		holder, _ := status.Member(d.cluster.Holder())
		switch {
		case !slices.Contains(holders, holder.ID):
			return fmt.Errorf("the address is on %q", holder.ID)
		case status.Raft.Leader != holder.ID:
			return fmt.Errorf("the leader is %q", status.Raft.Leader)
		case !status.IsSettled():
			return fmt.Errorf("%s is %s %s", holder.ID, holder.State, holder.Reason)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.client.WaitServed(ctx)
}

// findWaitReason returns why buoy delays a move of the address, or "" if it does not.
func findWaitReason(status view.Status) string {
	for _, address := range status.Addresses {
		if address.Wait != nil {
			return address.Wait.Reason
		}
	}
	return ""
}

// printLeader runs `buoy leader`, and shows its output. The command fails during an election, so it may be repeated.
func (d *demo) printLeader(ctx context.Context) error {
	return sandbox.Poll(ctx, "a leader", func(ctx context.Context) error {
		leader, err := d.lb1.Buoy(ctx, "leader")
		if err == nil {
			d.screen.printEvent(`"buoy leader" prints %s`, strings.TrimSpace(leader))
		}
		return err
	})
}
