package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
)

// watchTime is how long a step that should move nothing watches the clients.
const watchTime = time.Second

// step is one event of the demonstration.
type step struct {
	run     func(context.Context) error // prints a line for what happens, and a line for what clients got
	awaited string                      // what the step waits for, shown if it takes long
}

// listSteps returns the steps in their order.
//
// No member's fault may move the address twice, or the member would be damped for ten minutes. No fault may be doubtful,
// such as a lost backend, because the trial would delay the failback by a minute.
func (d *demo) listSteps() []step {
	return []step{
		{d.formCluster, "the members to start and join"},
		{d.killHAProxy, "a standby to take over"},
		{d.freezeLeader, "a new leader to move the address"},
		{d.wakeOldLeader, "the old leader to catch up"},
		{d.failBack, "lb1 to pass its health check and take over"},
		{d.moveAddressAway, "the leader to check the address with the cloud"},
		{d.killBridgedHAProxy, "the bridge and HAProxy on lb1"},
	}
}

func (d *demo) formCluster(ctx context.Context) error {
	d.screen.printEvent("buoy init on lb1 (priority %d), buoy join on lb2 and lb3 (both %d)", preferredPriority, standbyPriority)
	if err := d.cluster.Start(ctx); err != nil {
		return err
	}
	if err := d.cluster.Form(ctx); err != nil {
		return err
	}
	if err := d.waitUntilServedBy(ctx, "lb1"); err != nil {
		return err
	}
	d.screen.printResult("lb1 holds %s and serves the clients", sandbox.Address)
	return d.printLeader(ctx)
}

func (d *demo) killHAProxy(ctx context.Context) error {
	d.screen.printEvent("kill -9 HAProxy on lb1: it gives up the address and steps down")
	d.lb1.HAProxy.Kill()
	if err := d.reportClients(ctx, "lb2", "lb3"); err != nil {
		return err
	}
	return d.printLeader(ctx)
}

func (d *demo) freezeLeader(ctx context.Context) error {
	if err := d.waitUntilServedBy(ctx, "lb2", "lb3"); err != nil {
		return err
	}
	status, err := d.lb1.Status(ctx)
	if err != nil {
		return err
	}
	d.freeze = freeze{leader: "lb3", successor: "lb2", term: status.Raft.Term, at: time.Now()}
	if d.cluster.Holder() == "lb2" {
		d.freeze.leader, d.freeze.successor = "lb2", "lb3"
	}
	d.client.Reset()
	d.cluster.Node(d.freeze.leader).Freeze()

	// The first write to the cloud proves who was elected, and by when.
	err = sandbox.Poll(ctx, "a new leader to write to the cloud", func(context.Context) error {
		if len(d.cluster.Cloud.Writes(d.freeze.at)) == 0 {
			return errors.New("no write since the leader froze")
		}
		return nil
	})
	if err != nil {
		return err
	}
	write := d.cluster.Cloud.Writes(d.freeze.at)[0]
	d.screen.printEvent("the leader's machine freezes: the others elect %s in %d ms (term %d)",
		write.Node, write.Arrived.Sub(d.freeze.at).Milliseconds(), write.Epoch)
	if err := d.reportClients(ctx, d.freeze.successor); err != nil {
		return err
	}
	return d.printLeader(ctx)
}

func (d *demo) wakeOldLeader(ctx context.Context) error {
	d.cluster.Node(d.freeze.leader).Thaw()
	err := sandbox.Poll(ctx, d.freeze.leader+" to follow the new leader", func(ctx context.Context) error {
		status, err := d.cluster.Node(d.freeze.leader).Status(ctx)
		if err == nil && status.Raft.Term <= d.freeze.term {
			return fmt.Errorf("it is still in term %d", status.Raft.Term)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := d.freeze.checkJournal(d.cluster.Cloud.Journal()); err != nil {
		return err
	}
	d.screen.printEvent("%s wakes up: the cloud's journal shows no write under its old term %d", d.freeze.leader, d.freeze.term)
	if err := clock.Sleep(ctx, watchTime); err != nil {
		return err
	}
	return d.reportClients(ctx, "lb2", "lb3")
}

func (d *demo) failBack(ctx context.Context) error {
	d.screen.printEvent("HAProxy on lb1 starts again: failback to the highest priority")
	if err := d.lb1.StartHAProxy(ctx); err != nil {
		return err
	}
	if err := d.reportClients(ctx, "lb1"); err != nil {
		return err
	}
	return d.printLeader(ctx)
}

func (d *demo) moveAddressAway(ctx context.Context) error {
	d.screen.printEvent("a script moves the address to the wrong machine: buoy moves it back")
	if err := d.cluster.MoveAddressAway(); err != nil {
		return err
	}
	return d.reportClients(ctx, "lb1")
}

func (d *demo) killBridgedHAProxy(ctx context.Context) error {
	d.screen.printEvent("HAProxy on lb1 is down for %.0f s: buoy bridge relays clients to a standby", watchTime.Seconds())
	err := d.lb1.StartBridge(ctx)
	if no, ok := errors.AsType[*sandbox.NoBridgeError](err); ok {
		d.screen.printResult("%s", describeSkippedBridge(no, os.Geteuid() == 0, d.binary))
		return nil
	}
	if err != nil {
		return err
	}
	d.client.Reset()
	d.lb1.HAProxy.Kill()
	if err := clock.Sleep(ctx, watchTime); err != nil {
		return err
	}
	if err := d.lb1.StartHAProxy(ctx); err != nil {
		return err
	}
	// On a busy machine, the bridge may be too late to keep the address on lb1.
	return d.reportClients(ctx, "lb1", "lb2", "lb3")
}
