package testutil

import (
	"fmt"
	"strings"
	"testing"
)

// recordedTest notes why a test would have ended.
type recordedTest struct {
	testing.TB
	skipped, failed string
}

func (r *recordedTest) Skipf(format string, args ...any) {
	r.skipped = fmt.Sprintf(format, args...)
}

func (r *recordedTest) Fatalf(format string, args ...any) {
	r.failed = fmt.Sprintf(format, args...)
}

func TestFirstLinesChooseTheSuite(t *testing.T) {
	racedInGate := Quick
	if flagsOfTest().race {
		racedInGate = Release
	}
	for _, c := range []struct {
		name      string
		firstLine func(testing.TB)
		chosen    Suite
		advised   Suite // Quick if the test runs
	}{
		{"Slow", Slow, Quick, Gate},
		{"Slow", Slow, Gate, Quick},
		{"Slow", Slow, Release, Quick},
		{"VerySlow", VerySlow, Quick, Release},
		{"VerySlow", VerySlow, Gate, Release},
		{"VerySlow", VerySlow, Release, Quick},
		{"Measurement", Measurement, Release, Figures},
		{"Measurement", Measurement, Figures, Quick},
		{"SlowWithRace", SlowWithRace, Quick, Quick},
		{"SlowWithRace", SlowWithRace, Gate, racedInGate},
		{"SlowWithRace", SlowWithRace, Release, Quick},
	} {
		t.Setenv("BUOY_TESTS", string(c.chosen))
		test := &recordedTest{TB: t}
		c.firstLine(test)
		_, advised, _ := strings.Cut(test.skipped, "BUOY_TESTS=")
		if Suite(advised) != c.advised || (test.skipped == "") != (c.advised == Quick) || test.failed != "" {
			t.Errorf("%s with BUOY_TESTS=%s: skipped %q, failed %q; want the advice %q", c.name, c.chosen, test.skipped, test.failed, c.advised)
		}
	}
}

func TestUnknownSuiteFails(t *testing.T) {
	t.Setenv("BUOY_TESTS", "full")
	test := &recordedTest{TB: t}
	Slow(test)
	if !strings.Contains(test.failed, `"full"`) {
		t.Errorf("failed with %q", test.failed)
	}
}
