package variant

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestSimScenariosCatchReachMutants(t *testing.T) {
	testutil.VerySlow(t)
	for _, v := range ReachMutants() {
		wantCaught(t, v, "./fsm/placement", "TestScenarios/outside")
	}
}

// The Scene of each mutant is the name of the history that catches it.
func TestSimHistoriesCatchWalkMutants(t *testing.T) {
	testutil.VerySlow(t)
	for _, v := range WalkMutants() {
		wantCaught(t, v, "./test/walk", "TestHistories/"+strings.ReplaceAll(v.Scene, " ", "_"))
	}
}

func TestSimJudgeCatchesSlowRescues(t *testing.T) {
	testutil.VerySlow(t)
	t.Setenv("BUOY_SEED", "1")
	t.Setenv("BUOY_SIM", "6")
	out := wantCaught(t, SlowRescueMutant(), "./test/walk", "TestSimAllRules")
	if !regexp.MustCompile(`unserved after .*no long wait is allowed.*buoy waits 3m0s`).Match(out) {
		t.Errorf("the judge has not objected to the wait:\n%s", out)
	}
}

func TestSimChaosCatchesOverlappingTickets(t *testing.T) {
	testutil.VerySlow(t)
	t.Setenv("BUOY_SEED", "1")
	t.Setenv("BUOY_SIM", "8")
	if out := wantCaught(t, ticketMutants()[0], "./test/walk", "TestSimChaos"); !bytes.Contains(out, []byte("had the right to write")) {
		t.Errorf("the walks have not found two members with the right to write:\n%s", out)
	}
}

// wantCaught runs a test of the package pkg with the changes of v, and wants it to fail. It returns the test's output.
func wantCaught(t *testing.T, v Variant, pkg, test string) []byte {
	t.Helper()
	overlay, err := Apply(t.Context(), v, root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-trimpath", "-vet=off", "-overlay", overlay, "-run", test, pkg)
	cmd.Dir = root
	out, _ := cmd.CombinedOutput()
	if !bytes.Contains(out, []byte("--- FAIL: "+test)) {
		t.Errorf("%s was not caught:\n%s", v.Name, out)
	}
	return out
}
