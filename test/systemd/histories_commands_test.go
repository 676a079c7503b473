//go:build machines

package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file run ordinary commands on the holder lb1, after the standbys have lost their servers.

const stoppedHolderWait = "lb1 still accepts clients, and no standby can serve them"

// breakStandbys takes the servers from all standbys, and waits until the status says so.
func (s *lossScene) breakStandbys() {
	s.t.Helper()
	for _, m := range s.machines[1:] {
		m.editHAProxy(breakServers)
	}
	s.machines[0].awaitStatus("no standby has a server", func(v view.Status) bool {
		for _, m := range v.Members {
			if m.ClientsFail != (m.ID != "lb1") {
				return false
			}
		}
		return v.Addresses[0].Succession != nil && v.Addresses[0].Succession.Loss != ""
	})
}

// stopHolder stops the daemon of lb1, and expects that the status names the wait, and is not red.
func (s *lossScene) stopHolder() {
	s.t.Helper()
	began := time.Now()
	s.machines[0].run("systemctl stop buoy")
	s.t.Logf("the stop took %v", time.Since(began))
	s.machines[1].awaitStatusText("Clients seem to be served by lb1")
	s.machines[1].awaitOutput("the wait has a name", "buoy status | tr -s '\n ' ' '", stoppedHolderWait)
}

// wantAddressStillOnHolder expects that the address has not left lb1 since its first claim.
func (s *lossScene) wantAddressStillOnHolder() {
	s.t.Helper()
	if s.cloud.Holder(floatingIP) != firstDroplet+1 {
		s.t.Fatalf("the address has moved:\n%s", s.machines[1].runIgnoringStatus("buoy status; buoy history"))
	}
}

func TestHistoryDrainDuringAPause(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb2 := s.machines[0], s.machines[1]
	client := startPollingClient(t, s.deliver)
	s.breakStandbys()
	lb1.run("buoy pause")
	lb1.wantFailure("buoy drain", "behind lb2", "behind lb3", "--force")
	lb1.run("buoy drain --force && buoy undrain && buoy resume && buoy pause")
	s.wantAddressStillOnHolder()

	lb2.editHAProxy(repairServers)
	if out := lb1.run("buoy drain"); !strings.Contains(out, "would move "+floatingIP.String()+" to lb2") {
		t.Errorf("the drain has printed: %s", out)
	}
	lb1.run("buoy resume")
	s.awaitServedBy("lb2")
	client.stop()
}

func TestHistoryStoppedHolderKeepsTheAddress(t *testing.T) { stopHolderTwice(newLossScene(t, false)) }

func TestHistoryStoppedHolderOfAPair(t *testing.T) { stopHolderTwice(newLossScene(t, true)) }

// stopHolderTwice lets the first stop end with the daemon's return, and the second with a standby's recovery. No
// request may fail.
func stopHolderTwice(s *lossScene) {
	lb1, lb2 := s.machines[0], s.machines[1]
	client := startPollingClient(s.t, s.deliver)
	s.breakStandbys()
	s.stopHolder()
	time.Sleep(20 * time.Second)
	s.wantAddressStillOnHolder()
	lb1.run("systemctl start buoy")
	lb1.awaitStatus("lb1 is MASTER again", view.Status.Master)
	s.wantAddressStillOnHolder()

	s.stopHolder()
	lb2.editHAProxy(repairServers)
	began := time.Now()
	s.awaitServedBy("lb2")
	s.t.Logf("lb2 serves %v after its repair", time.Since(began))
	client.stop()
}

// TestHistoryStoppedHolderWithoutPortsInItsFile has no monitor URL either, and too few clients to make a port count.
func TestHistoryStoppedHolderWithoutPortsInItsFile(t *testing.T) {
	h := installByHand(t, "", "")
	s := &lossScene{scene: h.scene, cloud: h.cloud}
	s.awaitServedBy("lb1")
	s.breakStandbys()
	s.stopHolder()
	client := startPollingClient(t, s.deliver)
	time.Sleep(quietTime)
	h.lb1.run("systemctl start buoy")
	h.lb1.awaitStatus("lb1 is MASTER again", view.Status.Master)
	s.wantAddressStillOnHolder()
	client.stop()
}

func TestHistoryStoppedHolderReboots(t *testing.T) {
	s := newLossScene(t, false)
	startPollingClient(t, s.deliver)
	s.breakStandbys()
	began := time.Now()
	s.machines[0].shutDown()
	s.awaitAddressLeavesHolder(began)
}

func TestHistoryStoppedHolderFallsSilent(t *testing.T) {
	s := newLossScene(t, false)
	s.breakStandbys()
	s.stopHolder()
	began := time.Now()
	s.machines[0].nft("add table inet fault; add chain inet fault in { type filter hook input priority 0; }; " +
		"add rule inet fault in tcp dport 80 drop")
	s.awaitAddressLeavesHolder(began)
}

// awaitAddressLeavesHolder waits until a standby has the address, and logs the time since began.
func (s *lossScene) awaitAddressLeavesHolder(began time.Time) {
	s.t.Helper()
	s.machines[1].awaitStatus("a standby has the address", func(v view.Status) bool {
		return v.Addresses[0].Holder != "lb1" && v.Addresses[0].State == view.AddressClaimed
	})
	s.t.Logf("the address has moved after %v", time.Since(began))
	s.machines[1].runAndLog("buoy history")
}
