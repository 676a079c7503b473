package outside

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// probeTimeout is how long a probe waits for an answer before it counts as failed.
const probeTimeout = quickInterval

const (
	// manyTargets is the number of probed addresses and ports above which a member no longer reports each probe that has started
	// to work reliably at once, but collects them. Each changed report is an entry in the Raft log, so a cluster with many ports
	// would otherwise write an entry for every port.
	manyTargets = 32
	// steadyReportInterval is how often a member that probes many addresses and ports tells the leader which further probes now
	// work reliably (fsm.ProbeSteady). Batching these updates saves Raft log entries. All other results, such as failures, are
	// reported at once.
	steadyReportInterval = 2 * time.Minute
)

// sendDueProbes sends all due probes of other balancers and of the cloud's API in parallel, and records their outcomes. It blocks
// for up to probeTimeout.
func (w *Watcher) sendDueProbes(ctx context.Context, now time.Time) {
	toMembers, toAPI := w.chooseMemberProbes(now), w.chooseAPIProbes(now)
	if len(toMembers)+len(toAPI) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, target := range toAPI {
		target.history.recordSent(now)
		wg.Go(func() { w.probeAPI(ctx, target) })
	}
	w.probeMembers(ctx, toMembers, now)
	wg.Wait()
}

// updateTargets rebuilds from the replicated state the list of addresses and ports that this member probes, and groups them by
// balancer. Each entry keeps its earlier probe outcomes, unless the address has moved to another member or the probed member's
// daemon has restarted. A probe that has never worked keeps them across such a restart too, so that it is still sent only rarely.
func (w *Watcher) updateTargets(now time.Time) {
	before := w.targets
	w.targets = w.findTargets(now)
	for _, peer := range w.peers {
		peer.targets = peer.targets[:0]
	}
	for i := range w.targets {
		target := &w.targets[i]
		target.history = &probeHistory{stale: true}
		oldIndex := slices.IndexFunc(before, func(old probeTarget) bool {
			failedBeforeRestart := old.daemon.member == target.daemon.member && !old.hasEverWorked()
			return old.probeKey == target.probeKey && (old.daemon == target.daemon || failedBeforeRestart)
		})
		// Keep the earlier probe outcomes, unless the latest probe was refused and the probed balancer now reports that nothing
		// listens at the port. The refusals were then not failures after all.
		if oldIndex >= 0 && (!target.portClosed || !before[oldIndex].history.refused) {
			target.history = before[oldIndex].history
		}
		if target.isAPI() {
			continue
		}
		peer := w.ensurePeer(target.daemon, now)
		peer.targets = append(peer.targets, *target)
		// Probe a floating IP at once when it has a new holder, to see whether the move worked. Probe it again when the cloud has
		// had time to reroute it, because the first answer may have come from the previous holder.
		moveJustSettled := oldIndex >= 0 && before[oldIndex].justMoved && !target.justMoved
		isFirst := len(peer.targets) == 1 && target.kind == fsm.ProbeFloatingIP && target.loggedAsWorking
		if isFirst && (oldIndex < 0 || moveJustSettled) {
			target.history.requestProbe(now)
		}
	}
	maps.DeleteFunc(w.peers, func(_ string, peer *peerBalancer) bool { return len(peer.targets) == 0 })
}

// ensurePeer returns the probe statistics for the balancer on which daemon runs. It creates empty statistics if the balancer is
// new, or if its daemon has restarted.
func (w *Watcher) ensurePeer(daemon daemonRun, now time.Time) *peerBalancer {
	peer := w.peers[daemon.member]
	if peer != nil && peer.boot == daemon.boot {
		return peer
	}
	peer = &peerBalancer{id: daemon.member, boot: daemon.boot}
	w.peers[peer.id] = peer
	if w.cluster.HasRunBefore() && now.Sub(w.startedAt) < budgetWindow && w.budget.countRecentSYNs(peer.id, now) == 0 {
		// This daemon has just restarted, and does not know how many SYNs it sent to the other balancer before. Record five
		// made-up SYNs, so that new probes cannot trigger a firewall's rate limit. Their times allow a probe of a suspected fault
		// about 10 s after the start, and periodic probes after about 30 s.
		for _, ago := range []time.Duration{2 * routineInterval, routineInterval, 0, 0, 0} {
			w.budget.recordSYN(peer.id, w.startedAt.Add(-ago))
		}
	}
	return peer
}

// probeMembers sends one probe to each of the given targets at other balancers, all at once, records the outcomes, and marks
// targets up or down. It must not touch the histories of probes of the cloud's API, which other goroutines update at the same
// time.
func (w *Watcher) probeMembers(ctx context.Context, targets []probeTarget, now time.Time) {
	addresses := make([]netip.AddrPort, len(targets))
	for i, target := range targets {
		addresses[i] = netip.AddrPortFrom(target.ip, target.port)
	}
	anyRecovered := false
	for i, err := range w.network.HalfOpen(ctx, addresses) {
		target, refusal := targets[i], errors.Is(err, syscall.ECONNREFUSED)
		peer, answered := w.peers[target.daemon.member], err == nil || (refusal && target.portClosed)
		if answered || !target.hasEverWorked() {
			w.budget.recordSYN(peer.id, now)
		}
		if answered && peer.recordAnswer(target, now) {
			anyRecovered = true
		}
		// The next periodic probe of the balancer is scheduled from sentAt. Do not postpone it for a first attempt at a port that
		// has never answered, because that attempt does not show whether the ports that used to answer still do.
		if target.hasEverWorked() || !target.history.stale {
			peer.sentAt = now
		}
		target.history.recordSent(now)
		target.history.recordOutcome(answered, refusal && !answered)
	}
	markTargetsDown(w.targets)
	for _, target := range w.targets {
		// When one probed port answers again, retry all ports that are still down: the same repair may have fixed them too.
		if anyRecovered && !target.isAPI() && target.history.down {
			target.history.requestProbe(now)
		}
	}
}

// addProbeResults adds the current result of each of this member's probes to its report for the leader. It returns true if the
// Watcher should run again in half a second, because a probe is waiting to be sent or retried.
func (w *Watcher) addProbeResults(report *fsm.Outside, now time.Time) (needsQuickRound bool) {
	delaysSteady := len(w.targets) > manyTargets && now.Sub(w.steadyReportedAt) < steadyReportInterval
	if !delaysSteady {
		w.steadyReportedAt = now
	}
	for _, target := range w.targets {
		probe := fsm.Probe{Kind: target.kind, Member: target.daemon.member, IP: target.ip, Port: target.port}
		if target.isAPI() {
			probe.Result = target.findAPIResult()
			needsQuickRound = needsQuickRound || target.chooseAPIInterval(false) == quickInterval
		} else {
			peer := w.peers[probe.Member]
			probe.Result = peer.findResult(target, now)
			if probe.Result == fsm.ProbeSilent {
				probe.Cleared = peer.answeredStopCount
			}
			if delaysSteady && probe.Result == fsm.ProbeSteady && target.history.reported == fsm.ProbeAnswered {
				probe.Result = fsm.ProbeAnswered
			}
			target.history.reported = probe.Result
			needsQuickRound = needsQuickRound || (target.hasEverWorked() && target.history.isFailingButNotDown())
		}
		needsQuickRound = needsQuickRound || target.history.isRequested(now)
		if probe.Result != "" {
			report.Probes = append(report.Probes, probe)
		}
	}
	return needsQuickRound
}
