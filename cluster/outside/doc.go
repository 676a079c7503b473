// Package outside finds out whether clients reach the balancers. Each member runs a [Watcher], which reports facts in an
// [fsm.Outside]. The package decides nothing: [fsm.JudgeReach] does. DESIGN.md has the rules.
package outside
