package model

import (
	"strconv"
	"strings"
	"testing"
)

// number line: a world of one integer, for the explorer alone.
type (
	place int
	hop   string
)

func (p place) String() string { return strconv.Itoa(int(p)) }
func (h hop) String() string   { return string(h) }
func (h hop) ofTheWorld() bool { return h == "push" }
func fine(place) string        { return "" }
func every(place, place) bool  { return true }
func notAt(bad place) func(place) string {
	return func(p place) string {
		if p == bad {
			return "bad"
		}
		return ""
	}
}

func TestExplorer(t *testing.T) {
	walk := func(goal func(place) place) steps[place, hop] {
		return func(p place, visit visit[place, hop]) {
			visit("go", goal(p), "")
			if p < 10 {
				visit("push", p+3, "")
				visit("push", p+1, "")
			}
		}
	}
	home := walk(func(p place) place { return max(p-1, 0) })
	round := walk(func(p place) place { return (p + 1) % 3 })

	_, v := explore([]place{0}, 100, home, notAt(7))
	if v == nil || strings.Join(v.trace, ", ") != "at first: 0, push, push, push" {
		t.Errorf("the shortest way to 7: got %v", v)
	}
	g, v := explore([]place{0}, 2, home, fine)
	if v != nil || len(g.states) != 7 {
		t.Errorf("2 steps: got %v, %v", g.states, v)
	}
	if v := g.settles(fine, every, 6); v != nil {
		t.Errorf("6 is 6 steps from home: got %v", v)
	}
	if v := g.settles(fine, every, 5); v == nil || !strings.Contains(v.rule, "after 6") {
		t.Errorf("6 steps where 5 may be: got %v", v)
	}
	if v := g.settles(notAt(0), every, 6); v == nil || v.rule != "bad" {
		t.Errorf("a bad place to rest at: got %v", v)
	}
	g, _ = explore([]place{0}, 2, round, fine)
	if v := g.settles(fine, every, 100); v == nil || !strings.Contains(v.rule, "never settles") {
		t.Errorf("round and round: got %v", v)
	}
}
