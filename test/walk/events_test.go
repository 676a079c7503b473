package walk

import (
	"context"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// event is something that can happen to a machine. The weight says how often it does.
type event struct {
	weight     int
	name       string
	do         func(w *walk, m *machine)
	needsCloud bool
}

const inCloud, anywhere = true, false

var events = []event{
	{6, "HAProxy dies", fault(haproxyDies), anywhere},
	{2, "HAProxy hangs", fault(haproxyHangs), anywhere},
	{2, "systemd restarts HAProxy", fault(func(f *faults) { f.returnsAt = time.Now().Add(time.Second) }), anywhere},
	{4, "one site is lost", func(w *walk, m *machine) { m.setBackends(true, pick(w.random, backends)) }, anywhere},
	{4, "all servers are lost", func(_ *walk, m *machine) { m.breakAllBackends() }, anywhere},
	{2, "a weighted check fails", fault(func(f *faults) { f.sideCheck = true }), anywhere},

	{2, "no route", fault(func(f *faults) { f.public = noRoute }), anywhere},
	{3, "cable pulled", fault(func(f *faults) { f.public = cablePulled }), anywhere},
	{3, "firewall shut", fault(func(f *faults) { f.public = firewallShut }), anywhere},
	{1, "the address is dead here", fault(func(f *faults) { f.cursed = true }), inCloud},
	{2, "null route", forAWhile(func(f *sharedFaults, on bool) { f.nullRouted = on }), anywhere},
	{2, "false evidence", func(w *walk, _ *machine) { w.startFalseEvidence(pick(w.random, kindsOfFalseEvidence)) }, anywhere},

	{3, "isolated", fault(func(f *faults) { f.isolated = true }), anywhere},
	{2, "one link is cut", func(w *walk, m *machine) { m.cutFrom(pick(w.random, w.members())) }, anywhere},
	{3, "power cut", func(_ *walk, m *machine) { m.powerOff() }, anywhere},
	{2, "kill", func(_ *walk, m *machine) { m.killDaemon() }, anywhere},
	{2, "stop", func(_ *walk, m *machine) { m.stopDaemon(false) }, anywhere},
	{5, "restart", (*walk).restart, anywhere},
	{3, "election", (*walk).elect, anywhere},
	{2, "slow disk", func(w *walk, m *machine) { w.slowDown(m) }, anywhere},
	{2, "slow disks everywhere", func(w *walk, _ *machine) { w.slowDown(w.machines...) }, anywhere},
	{2, "join or leave", (*walk).joinOrLeave, anywhere},

	{2, "bad token", fault(func(f *faults) { f.badToken = true }), inCloud},
	{1, "no resolver", fault(func(f *faults) { f.noResolver = true }), inCloud},
	{2, "the cloud refuses it", fault(func(f *faults) { f.busy = true }), inCloud},
	{1, "the API answers 500", forAWhile(func(f *sharedFaults, on bool) { f.apiFails = on }), inCloud},
	{1, "the API is gone", forAWhile(func(f *sharedFaults, on bool) { f.apiGone = on }), inCloud},
	{2, "theft", func(w *walk, _ *machine) { w.moveByHand(pick(w.random, w.ips), nil) }, inCloud},

	{3, "transfer", operator(fsm.RequestTransfer), anywhere},
	{2, "drain", operator(fsm.RequestDrain), anywhere},
	{1, "pause", operator(fsm.RequestPause), anywhere},
	{2, "resume", operator(fsm.RequestResume), anywhere},
	{8, "repair", (*walk).repair, anywhere},
}

func fault(change func(*faults)) func(*walk, *machine) {
	return func(_ *walk, m *machine) { m.setFaults(change) }
}

// forAWhile returns a fault that ends by itself within 25 s.
func forAWhile(set func(f *sharedFaults, on bool)) func(*walk, *machine) {
	return func(w *walk, _ *machine) {
		w.locked(func() { set(&w.sharedFaults, true) })
		time.AfterFunc(time.Duration(w.random.IntN(25000))*time.Millisecond, func() { w.locked(func() { set(&w.sharedFaults, false) }) })
	}
}

// operator returns a command. It may be refused, or be carried out without an answer.
func operator(kind fsm.RequestKind) func(*walk, *machine) {
	return func(w *walk, m *machine) {
		w.judge.noteCommand(kind, m)
		_ = w.sendRequest(fsm.Request{Kind: kind, Member: m.member.Name, Target: m.member.Name, IP: pick(w.random, w.ips)})
	}
}

// slowDown makes the disks of the machines slow.
func (w *walk) slowDown(machines ...*machine) {
	fsyncTime := pick(w.random, []time.Duration{30 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond})
	w.logf("an fsync takes %v", fsyncTime)
	setFsyncTime(fsyncTime, machines...)
}

func (w *walk) elect(m *machine) {
	w.judge.noteElection()
	m.forceElection()
}

// restart restarts the daemon. In a cluster of two releases, every second restart is an upgrade or a downgrade.
func (w *walk) restart(m *machine) {
	if m.daemon == nil {
		return
	}
	m.stopDaemon(true)
	if len(w.previous) > 0 && w.random.IntN(2) == 0 {
		m.changeAndPropagate(func() { m.isPrevious = !m.isPrevious })
	}
	w.advance(time.Duration(w.random.IntN(2000)) * time.Millisecond)
	m.startDaemon()
}

// joinOrLeave lets the spare machine join through m, or leave again. Either may be refused.
func (w *walk) joinOrLeave(m *machine) {
	spare := w.spare()
	spare.startDaemon()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	done, d, leaves := make(chan error, 1), spare.daemon, spare.isMember
	go func() {
		defer cancel()
		if leaves {
			done <- d.Leave(ctx)
		} else {
			done <- d.Join(ctx, m.member.Address)
		}
	}()
	w.await(2*time.Minute, func() bool { return len(done) > 0 })
	if err := <-done; err != nil {
		w.logf("that has failed: %v", err)
	}
	w.advance(stepInterval)
	isMember := spare.daemon.Contact().ClusterID != ""
	w.changeAndPropagate(func() { spare.isMember = isMember })
}
