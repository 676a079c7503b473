package cluster

import (
	"fmt"
	"testing"
	"time"
)

// newFailoverFacts returns what a leader knows when lb1, the holder, has just failed, and lb2 is to get the address.
// The next routine verification would be due in 20 s.
func newFailoverFacts() addressFacts {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	return addressFacts{
		now: now, due: now.Add(20 * time.Second),
		target: "lb2", holder: "lb1", recordedHolder: "lb1", wasObserved: true,
		hasClusterID: true, canClaim: true, reachesCloud: true,
	}
}

func TestChooseAction(t *testing.T) {
	type change func(f *addressFacts)
	var (
		holderRecovers change = func(f *addressFacts) { f.target = "lb1" }
		confirmed      change = func(f *addressFacts) { f.isConfirmed = true }
		thirdMember    change = func(f *addressFacts) { f.target = "lb3" }
		paused         change = func(f *addressFacts) { f.target, f.mustLeave = "lb1", true }
		noHolder       change = func(f *addressFacts) { f.holder, f.recordedHolder = "", "" }
		newTerm        change = func(f *addressFacts) { f.wasObserved = false }
		lapsed         change = func(f *addressFacts) { f.needsReclaim = true }
		probesLost     change = func(f *addressFacts) { f.mayBeMovedAway = true }
		ordered        change = func(f *addressFacts) { f.unansweredTo = "lb2" }
		transfer       change = func(f *addressFacts) { f.holder, f.hasTransfer = "lb2", true }
		verifying      change = func(f *addressFacts) { f.isVerifying = true }
		claimingHolder change = func(f *addressFacts) { f.claim = &runningClaim{to: "lb1"} }
		claiming       change = func(f *addressFacts) { f.claim = &runningClaim{to: "lb2", isMemberEligible: true} }
		logged         change = func(f *addressFacts) { f.claim.isOrderOpen, f.unansweredTo = true, "lb2" }
		sent           change = func(f *addressFacts) { f.claim.isSent = true }
		lb2Fails       change = func(f *addressFacts) { f.claim.isMemberEligible = false }
		failed         change = func(f *addressFacts) { f.hasFailed = true }
		overdue        change = func(f *addressFacts) { f.due = f.now.Add(-time.Second) }
		witness        change = func(f *addressFacts) { f.isWitness = true }
		handingOver    change = func(f *addressFacts) { f.isHandingOver = true }
		uncommitted    change = func(f *addressFacts) { f.hasUncommitted = true }
		partner        change = func(f *addressFacts) { f.partnerVerifies = true }
		newCluster     change = func(f *addressFacts) { f.hasClusterID = false }
		local          change = func(f *addressFacts) { f.canClaim = false }
		noCloud        change = func(f *addressFacts) { f.reachesCloud = false }
		bestLeader     change = func(f *addressFacts) { f.isBestLeader = true }
	)
	for _, row := range []struct {
		name    string
		changes []change
		want    string
	}{
		{"the ordinary failover", nil, "claim"},
		{"its claim is under way", []change{claiming, logged, sent}, "wait"},
		{"its move is being committed", []change{confirmed, uncommitted}, "wait"},
		{"the address is at rest", []change{holderRecovers, confirmed}, "claim in 20s"},
		{"the routine claim is due", []change{holderRecovers, confirmed, overdue}, "claim"},
		{"the holder fails during the routine claim", []change{claimingHolder}, "cancel"},
		{"a new leader trusts the log", []change{newTerm}, "claim"},
		{"a new leader repeats an unanswered order", []change{newTerm, ordered}, "claim"},
		{"the cloud has failed", []change{failed}, "claim in 20s"},
		{"the provider asks for a new claim", []change{holderRecovers, confirmed, lapsed}, "claim"},
		{"that claim has failed", []change{holderRecovers, confirmed, lapsed, failed}, "claim in 20s"},
		{"a verification is in the way", []change{verifying}, "cancel"},

		{"the holder recovers before the request", []change{claiming, logged, holderRecovers}, "cancel"},
		{"the holder recovers after the request", []change{claiming, logged, sent, holderRecovers}, "wait"},
		{"and the claim's member fails", []change{claiming, logged, sent, holderRecovers, lb2Fails}, "cancel"},
		{"the holder recovers, and no order is open", []change{claiming, sent, holderRecovers}, "cancel"},
		{"a third member is better after the request", []change{claiming, logged, sent, thirdMember}, "cancel"},
		{"an unanswered order is for another member", []change{ordered, holderRecovers}, "verify in 20s"},

		{"a witness", []change{witness}, "wait"},
		{"the leader hands over", []change{handingOver}, "wait"},
		{"it begins no verification then", []change{handingOver, paused}, "wait"},
		{"a handover does not spare a needless call", []change{handingOver, verifying}, "cancel"},
		{"an entry is not committed", []change{uncommitted}, "wait"},
		{"that entry does not spare a needless call", []change{uncommitted, verifying}, "cancel"},

		{"a transfer", []change{transfer}, "claim"},
		{"its member is no longer eligible", []change{transfer, thirdMember}, "abandon"},
		{"its claim ends first", []change{transfer, claiming, thirdMember}, "cancel"},
		{"a claim for the new target goes on", []change{transfer, holderRecovers, claimingHolder}, "wait"},
		{"a transfer outlasts a wait", []change{transfer, paused}, "verify in 20s"},

		{"a pause", []change{paused}, "verify in 20s"},
		{"its verification is due", []change{paused, overdue}, "verify"},
		{"its verification is under way", []change{paused, verifying}, "wait"},
		{"a pause ends the routine claim", []change{paused, claimingHolder}, "cancel"},
		{"a new cluster", []change{newCluster}, "verify in 20s"},
		{"nothing is known of the holder", []change{noHolder, newTerm}, "verify in 20s"},
		{"the cloud has named no member", []change{noHolder}, "claim"},
		{"only the target can claim", []change{local}, "verify in 20s"},
		{"the partner verifies", []change{partner, bestLeader}, "verify in 20s"},
		{"the leader does not reach the cloud", []change{noCloud}, "verify in 20s"},
		{"no other member would do better", []change{noCloud, bestLeader}, "claim"},
		{"lost probes may mean a drift", []change{probesLost, overdue}, "verify"},
	} {
		t.Run(row.name, func(t *testing.T) {
			facts := newFailoverFacts()
			for _, apply := range row.changes {
				apply(&facts)
			}
			next, due := chooseAction(facts)
			got := string(next)
			if due.After(facts.now) {
				got = fmt.Sprintf("%s in %v", next, due.Sub(facts.now))
			}
			if got != row.want {
				t.Errorf("%s, want %s", got, row.want)
			}
		})
	}
}
