package placement

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestRank(t *testing.T) {
	at := func(id, address string) Candidate {
		candidate := healthyMember(id, 100)
		candidate.Member.Address = address
		return candidate
	}
	silent := at("z", "10.0.0.99:7400")
	silent.Report = nil
	// The members are listed in the expected order, from the highest rank to the lowest.
	ranked := []Candidate{
		healthyMember("a", 101),
		at("b", "[2001:db8::1]:7400"),
		at("c", "200.0.0.1:7400"),
		at("d", "10.0.0.10:7400"),
		at("e", "10.0.0.9:7401"),
		at("f", "[::ffff:10.0.0.9]:7400"),
		at("h", "not an address"),
		at("g", ""),
		silent,
	}
	for i, a := range ranked {
		for j, b := range ranked {
			if got := compareRank(a, b) > 0; got != (i < j) {
				t.Errorf("%s outranks %s: %v", a.Member.ID, b.Member.ID, got)
			}
		}
	}
}

func TestRankIsATotalOrder(t *testing.T) {
	testutil.SlowWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		members := drawCandidates(t)
		for _, a := range members {
			for _, b := range members {
				if same := a.Member.ID == b.Member.ID; same != (compareRank(a, b) == 0) || compareRank(a, b) != -compareRank(b, a) {
					t.Fatalf("%+v and %+v: neither or both come first", a, b)
				}
				for _, candidate := range members {
					if compareRank(a, b) > 0 && compareRank(b, candidate) > 0 && compareRank(a, candidate) <= 0 {
						t.Fatalf("not transitive: %+v, %+v, %+v", a, b, candidate)
					}
				}
			}
		}
	})
}
