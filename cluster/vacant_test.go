package cluster

import (
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file are about an address on a segment that its holder has lost during a pause, or while no member is eligible.

// wantNoClaimFor ends the test if buoy has the address on any machine within the time d.
func (w *world) wantNoClaimFor(d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if carriers := w.segment.listCarriers(testIP); len(carriers) > 0 {
			w.t.Fatalf("buoy has claimed the address on %v", carriers)
		}
	}
}

// failAllChecks makes all members ineligible, the holder lb1 last.
func (w *world) failAllChecks() {
	for _, name := range []string{"lb3", "lb2", "lb1"} {
		w.nodes[name].failHAProxyCheck()
		time.Sleep(2 * tickInterval)
	}
}

// forEachReasonToStay runs body during a pause, and while no member is eligible.
func forEachReasonToStay(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	testutil.SlowWithRace(t)
	for name, begin := range map[string]func(*world){"paused": (*world).pauseMoves, "nobody eligible": (*world).failAllChecks} {
		t.Run(name, func(t *testing.T) {
			threeOnASegment(t, func(t *testing.T, w *world) {
				begin(w)
				body(t, w)
			})
		})
	}
}

func TestHolderClaimsALapsedAddressAgain(t *testing.T) {
	forEachReasonToStay(t, func(t *testing.T, w *world) {
		for range 2 * maxImmediateRepairs {
			w.segment.lapse("lb1")
			w.servedBy("lb1", 3*askTime)
			time.Sleep(2 * time.Second)
		}
		if drifts := w.countDrifts(); drifts > 0 {
			t.Errorf("%d lapses count as drifts", drifts)
		}
	})
}

func TestHolderLeavesTheAddressToAMachineThatAnswers(t *testing.T) {
	forEachReasonToStay(t, func(_ *testing.T, w *world) {
		w.segment.stranger(testIP, "stranger")
		w.segment.lapse("lb1")
		w.wantNoClaimFor(time.Minute)
	})
}

// newFailedHAProxyCheck returns the result of a check of the kind haproxy that fails for this cause.
func newFailedHAProxyCheck(cause string) fsm.Check {
	return fsm.Check{Name: "haproxy", Known: true, Fault: true, Cause: cause, Service: &fsm.Service{Dead: true}}
}

// lendAddress lets another machine have the address for a minute, after lb1 has lost it.
func (w *world) lendAddress() {
	w.t.Helper()
	w.segment.stranger(testIP, "stranger")
	w.segment.lapse("lb1")
	w.wantNoClaimFor(time.Minute)
	w.segment.stranger(testIP, "")
}

// TestHolderWithoutHAProxyWaitsForAMachineThatHadTheAddress: that machine may only be rebooting.
func TestHolderWithoutHAProxyWaitsForAMachineThatHadTheAddress(t *testing.T) {
	forEachReasonToStay(t, func(_ *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.lendAddress()
		w.wantNoClaimFor(time.Minute)
		w.nodes["lb2"].campaign()
		w.wantNoClaimFor(time.Minute)

		lb1.passHAProxyCheck()
		w.servedBy("lb1", 3*askTime)

		// Now lb1 has had the address last.
		time.Sleep(2 * tickInterval)
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.segment.lapse("lb1")
		w.servedBy("lb1", 3*askTime)
	})
}

func TestHolderThatMayServeGetsTheAddressBack(t *testing.T) {
	running := fsm.Check{Name: "haproxy", Known: true, OK: true, Service: &fsm.Service{}}
	notDeployed := fsm.Check{Name: "deployed", Known: true, Fault: true}
	weighted := newFailedHAProxyCheck(fsm.CauseDataPath)
	weighted.Fault, weighted.Weight = false, -60
	for name, checks := range map[string][]fsm.Check{
		"a check of the operator fails": {running, notDeployed},
		"both fail":                     {weighted, notDeployed},
		"only the check's URL fails":    {newFailedHAProxyCheck(fsm.CauseDataPath)},
	} {
		t.Run(name, func(t *testing.T) {
			forEachReasonToStay(t, func(_ *testing.T, w *world) {
				w.nodes["lb1"].reportChecks(checks...)
				w.lendAddress()
				w.servedBy("lb1", 37*time.Second) // The next verification comes after 36 s at the latest.
			})
		})
	}
}

// pauseWithSecondAddress forms a cluster on a segment in which lb1 has two addresses, and pauses it.
func (w *world) pauseWithSecondAddress(second netip.Addr) {
	w.t.Helper()
	w.local, w.segment = true, newSegment(w)
	for name, priority := range map[string]int{"lb1": 150, "lb2": 100, "lb3": 50} {
		w.addNode(name, priority, func(n *testNode) { n.ips = append(n.ips, second) })
	}
	w.formCluster("lb1", "lb2", "lb3")
	w.servedBy("lb1", 10*time.Second)
	time.Sleep(2 * tickInterval)
	w.pauseMoves()
}

// TestHolderLeavesASecondAddressToAnotherMachine: during a pause, the members lose each other, and the operator gives
// only the second address away.
func TestHolderLeavesASecondAddressToAnotherMachine(t *testing.T) {
	testutil.SlowWithRace(t)
	second := testIP.Next()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.pauseWithSecondAddress(second)
		w.setIsolated("lb1", true)
		time.Sleep(5 * time.Second)
		w.segment.stranger(second, "stranger")
		w.setIsolated("lb1", false)
		w.servedBy("lb1", 25*time.Second)
		time.Sleep(time.Minute)
		if carriers := w.segment.listCarriers(second); len(carriers) > 0 {
			t.Errorf("%v has the second address too", carriers)
		}
	})
}

// TestHolderLeavesTheAddressToAMachineThatHasJustAddedIt: the other machine comes between the verification and the claim.
func TestHolderLeavesTheAddressToAMachineThatHasJustAddedIt(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(_ *testing.T, w *world) {
		w.pauseMoves()
		w.drain("lb1", 0)
		w.segment.lapse("lb1")
		w.wantNoClaimFor(2 * time.Second)
		w.segment.stranger(testIP, "stranger")
		w.undrain("lb1")
		w.wantNoClaimFor(time.Minute)
	})
}

func TestHolderLeavesTheAddressToItsKeepalived(t *testing.T) {
	forEachReasonToStay(t, func(_ *testing.T, w *world) {
		w.segment.set(w.segment.keepalivedEnabled, "lb1", true)
		w.segment.lapse("lb1")
		w.wantNoClaimFor(time.Minute)
	})
}

func TestRestartDuringAPauseClaimsAgain(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, restart := range map[string]func(w *world){
		"a restart": func(w *world) { w.nodes["lb1"].restartDaemon(time.Second) },
		"a crash": func(w *world) {
			w.nodes["lb1"].killDaemon()
			time.Sleep(time.Second)
			w.nodes["lb1"].startDaemon()
		},
		"a long stop": func(w *world) {
			w.nodes["lb1"].stopDaemon()
			w.wantNoClaimFor(5 * time.Minute)
			w.nodes["lb1"].startDaemon()
		},
		"a restart of all, the holder first": func(w *world) {
			for _, name := range []string{"lb1", "lb2", "lb3"} {
				w.nodes[name].restartDaemon(time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			threeOnASegment(t, func(t *testing.T, w *world) {
				w.pauseMoves()
				for range 2 {
					restart(w)
					w.servedBy("lb1", 4*time.Second)
					time.Sleep(time.Minute)
				}
				if drifts := w.countDrifts(); drifts > 0 {
					t.Errorf("%d restarts count as drifts", drifts)
				}
			})
		})
	}
}

// TestRestartDuringAPauseClaimsNothing has the cases in which a claim may leave the address on two machines.
func TestRestartDuringAPauseClaimsNothing(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, meanwhile := range map[string]func(w *world){
		"the holder is drained":       func(w *world) { w.drain("lb1", 0) },
		"another machine answers":     func(w *world) { w.segment.stranger(testIP, "stranger") },
		"its keepalived is enabled":   func(w *world) { w.segment.set(w.segment.keepalivedEnabled, "lb1", true) },
		"its keepalived is master":    func(w *world) { w.segment.moveKeepalived("lb1") },
		"a standby's keepalived runs": func(w *world) { w.segment.moveKeepalived("lb2") },
	} {
		t.Run(name, func(t *testing.T) {
			threeOnASegment(t, func(_ *testing.T, w *world) {
				w.pauseMoves()
				w.nodes["lb1"].stopDaemon()
				time.Sleep(3 * tickInterval)
				meanwhile(w)
				w.nodes["lb1"].startDaemon()
				w.wantNoClaimFor(2 * time.Minute)
			})
		})
	}
}

// TestRestartDuringAPauseYieldsToAMachineThatHasAnswered: that machine falls silent, because it reboots.
func TestRestartDuringAPauseYieldsToAMachineThatHasAnswered(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, test := range map[string]struct {
		machine string
		giveTo  func(w *world, machine string)
	}{
		"only a standby's keepalived": {"lb2", func(w *world, name string) { w.segment.moveKeepalived(name) }},
		"a machine that is no member": {"other", func(w *world, name string) { w.segment.stranger(testIP, name) }},
	} {
		t.Run(name, func(t *testing.T) {
			threeOnASegment(t, func(_ *testing.T, w *world) {
				w.pauseMoves()
				w.nodes["lb1"].stopDaemon()
				test.giveTo(w, test.machine)
				w.nodes["lb1"].startDaemon()
				w.wantNoClaimFor(time.Minute)
				test.giveTo(w, "")
				w.wantNoClaimFor(time.Minute)

				w.nodes["lb1"].restartDaemon(time.Second)
				w.servedBy("lb1", 4*time.Second)
			})
		})
	}
}

// TestRestartDuringAPauseWaitsForTheFirstCheck: HAProxy is down, which the new process needs a while to find out.
func TestRestartDuringAPauseWaitsForTheFirstCheck(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(_ *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.pauseMoves()
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.lendAddress()
		lb1.checks = []fsm.Check{{Name: "haproxy"}}
		lb1.restartDaemon(time.Second)
		w.wantNoClaimFor(3 * time.Second)
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.wantNoClaimFor(time.Minute)
		lb1.passHAProxyCheck()
		w.servedBy("lb1", 3*askTime)
	})
}

// TestClusterThatBeginsPausedClaimsNothing: keepalived is disabled on its master, and its backup is slow to take over.
func TestClusterThatBeginsPausedClaimsNothing(t *testing.T) {
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(_ *testing.T, w *world) {
		w.local, w.segment = true, newSegment(w)
		for name, priority := range map[string]int{"lb1": 150, "lb2": 100, "lb3": 50} {
			w.addNode(name, priority, nil)
		}
		w.nodes["lb1"].Members.FirstPause.Store(&fsm.Pause{By: "lb1"})
		w.segment.moveKeepalived("lb1")
		w.formCluster("lb1", "lb2", "lb3")
		w.wantNoClaimFor(time.Minute)
		w.segment.moveKeepalived("")
		w.nodes["lb1"].restartDaemon(time.Second)
		w.wantNoClaimFor(time.Minute)
	})
}

// TestRestartDuringAPauseWaitsForHAProxy: the new process has not seen the other machine, which may only be rebooting.
func TestRestartDuringAPauseWaitsForHAProxy(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(_ *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.pauseMoves()
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.lendAddress()
		lb1.restartDaemon(time.Second)
		lb1.reportChecks(newFailedHAProxyCheck(fsm.CauseGone))
		w.wantNoClaimFor(time.Minute)
		lb1.passHAProxyCheck()
		w.servedBy("lb1", 3*askTime)
	})
}

func TestRestartDuringAPauseLeavesASecondAddressToAnotherMachine(t *testing.T) {
	testutil.SlowWithRace(t)
	second := testIP.Next()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.pauseWithSecondAddress(second)
		w.nodes["lb1"].stopDaemon()
		w.segment.stranger(second, "stranger")
		w.nodes["lb1"].startDaemon()
		w.servedBy("lb1", 4*time.Second)
		time.Sleep(time.Minute)
		if carriers := w.segment.listCarriers(second); len(carriers) > 0 {
			t.Errorf("%v has the second address too", carriers)
		}

		w.segment.stranger(second, "")
		w.nodes["lb1"].restartDaemon(time.Second)
		time.Sleep(4 * time.Second)
		if first, other := w.segment.server(testIP), w.segment.server(second); first != "lb1" || other != "lb1" {
			t.Errorf("the addresses are on %q and %q", first, other)
		}
	})
}

// TestHandOverFromKeepalivedWhileNobodyIsEligible: the resume claims nothing, and then keepalived takes the address along.
func TestHandOverFromKeepalivedWhileNobodyIsEligible(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(_ *testing.T, w *world) {
		w.watchKeepalived()
		w.failAllChecks()
		w.resumeMoves()
		w.wantNoClaimFor(10 * time.Second)
		w.segment.moveKeepalived("")
		w.servedBy("lb1", hintGracePeriod+3*tickInterval)
	})
}

func TestRestartDuringAPauseDoesNotWaitForOtherChecks(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(_ *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.pauseMoves()
		passed := fsm.Check{Name: "haproxy", Known: true, OK: true, Service: &fsm.Service{}}
		lb1.checks = []fsm.Check{passed, {Name: "slow", Weight: -10}}
		lb1.restartDaemon(time.Second)
		w.servedBy("lb1", 5*time.Second)
	})
}
