package testutil

import (
	"os"
	"slices"
	"testing"
)

// Suite is a set of tests, which the variable BUOY_TESTS selects. Each suite contains the ones before it.
type Suite string

// The suites, from the smallest.
const (
	Quick   Suite = ""        // go test ./... and make test
	Gate    Suite = "gate"    // .ci/run
	Release Suite = "release" // make check-release
	Figures Suite = "figures" // make -C test measure
)

var suites = []Suite{Quick, Gate, Release, Figures}

// Slow leaves a test out of the quick suite. It is the first line of a test that takes more than about a second, or needs root or
// a program other than HAProxy.
func Slow(t testing.TB) {
	t.Helper()
	skipBelow(t, Gate, "slow, or needs more than Go and HAProxy")
}

// VerySlow leaves a test out of the quick suite and the gate. The release check and the nightly workflow run it.
func VerySlow(t testing.TB) {
	t.Helper()
	skipBelow(t, Release, "too slow for the gate")
}

// Measurement leaves a test out of everything but the measurements. Only such a test may depend on the machine's speed.
func Measurement(t testing.TB) {
	t.Helper()
	skipBelow(t, Figures, "a measurement, which needs an idle machine")
}

// SlowWithRace makes the gate run a test without the race detector, which makes computing about ten times as slow. The
// release check still runs the test with it. Most simulated clusters call this; the few that do not are the gate's sample.
func SlowWithRace(t testing.TB) {
	t.Helper()
	if flagsOfTest().race && chosenSuite(t) == Gate {
		skipBelow(t, Release, "too slow for the gate with the race detector")
	}
}

// HasRaceDetector reports whether the test runs with the race detector.
func HasRaceDetector() bool { return flagsOfTest().race }

// Runs reports whether the tests of suite run. It is for a test that tries more inputs outside the quick suite.
func Runs(suite Suite) bool {
	return slices.Index(suites, Suite(os.Getenv("BUOY_TESTS"))) >= slices.Index(suites, suite)
}

// skipBelow skips the test unless suite or a larger one runs. .ci/skipped recognises such a skip by the name of the variable.
func skipBelow(t testing.TB, suite Suite, reason string) {
	t.Helper()
	if slices.Index(suites, chosenSuite(t)) < slices.Index(suites, suite) {
		t.Skipf("%s: run it with BUOY_TESTS=%s", reason, suite)
	}
}

// chosenSuite reads the variable each time, because go test notices only such reads when it decides whether a cached result counts.
func chosenSuite(t testing.TB) Suite {
	t.Helper()
	suite := Suite(os.Getenv("BUOY_TESTS"))
	if !slices.Contains(suites, suite) {
		t.Fatalf("BUOY_TESTS is %q; set it to %s, %s or %s, or unset it for the quick suite", suite, Gate, Release, Figures)
	}
	return suite
}
