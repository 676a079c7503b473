package notify

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestMailEndsWhenNothingChanges plays random verdicts, restarts and differences of view. Whatever has come before, the
// newest mail then agrees with the verdict, and no further mail comes.
func TestMailEndsWhenNothingChanges(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withThreeMembers(t, nil, func(s *threeMembers) {
				isDown, differs := s.playRandomly(rand.New(rand.NewPCG(seed, 0)))
				wait(flappingCalmTime + time.Minute)
				settled := s.listOutageMails()
				wait(time.Minute)
				saysDown := len(settled) > 0 && settled[len(settled)-1].tellsOfOutage
				if len(s.listOutageMails()) > len(settled) || (saysDown != isDown && !differs) {
					s.locked(func() { t.Errorf("problems: %v; sent\n%s", s.problems, strings.Join(s.mails, "\n")) })
				}
			})
		})
	}
}

// playRandomly changes the verdict several times. isDown says that it is bad in the end, and differs that lb3 then has
// a view of its own.
func (s *threeMembers) playRandomly(random *rand.Rand) (isDown, differs bool) {
	check := asDoubt(view.NewFinding(view.FailedCheck, "a check fails"))
	verdicts := [][]view.Finding{nil, nil, nil, {haproxyGone}, {haproxyGone}, {holderLost}, {check}, {noBackend}}
	var problems []view.Finding
	reportBackends := func(phase fsm.Phase) {
		if slices.ContainsFunc(problems, noBackend.IsSame) {
			s.members["lb1"].alerts.Notify(clientsGetErrors(phase))
		}
	}
	for range 16 {
		reportBackends(fsm.PhaseOver)
		problems = verdicts[random.IntN(len(verdicts))]
		s.locked(func() { s.problems = problems })
		reportBackends(fsm.PhaseBegan)
		switch random.IntN(12) {
		case 0:
			s.members["lb2"].stop()
			s.members["lb2"].start()
		case 1:
			differs = true
			own := verdicts[random.IntN(len(verdicts))]
			s.locked(func() { s.members["lb3"].ownView = func(status *diagnosis.Facts) { status.Problems = own } })
		}
		wait(time.Duration(2000+random.IntN(25000)) * time.Millisecond)
	}
	return len(problems) > 0, differs
}

// listOutageMails returns the mails that say whether clients are served.
func (s *threeMembers) listOutageMails() (mails []message) {
	s.locked(func() { mails = slices.Clone(s.messages) })
	return slices.DeleteFunc(mails, func(m message) bool { return strings.Contains(m.Title, "(outdated") })
}
