package outside

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
)

func TestResultsOfProbes(t *testing.T) {
	steady := strings.Repeat("a", 10)
	// a: answered, l: lost, r: refused
	for outcomes, want := range map[string]fsm.ProbeResult{
		"":                       "",
		"lll":                    "",
		"llla":                   fsm.ProbeAnswered,
		steady[1:]:               fsm.ProbeAnswered,
		steady:                   fsm.ProbeSteady,
		steady + "lll":           fsm.ProbeSteady,
		steady + "llll":          fsm.ProbeSilent,
		steady + "rrrr":          fsm.ProbeSilent,
		steady + "lala":          fsm.ProbeSteady,
		steady + "lalala":        fsm.ProbeLossy,
		steady + "rrra":          fsm.ProbeSteady, // a restart of HAProxy
		"llll" + steady[1:]:      fsm.ProbeLossy,
		"llll" + steady:          fsm.ProbeSteady,
		"la" + steady + "lalaaa": fsm.ProbeSteady, // The first loss is forgotten.
	} {
		var h probeHistory
		for _, o := range outcomes {
			h.recordOutcome(map[rune]outcome{'a': answered, 'l': lost, 'r': refused}[o])
		}
		if h.result != want {
			t.Errorf("%s: got %q, want %q", outcomes, h.result, want)
		}
	}
}
