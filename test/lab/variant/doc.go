// Package variant builds modified daemons, mainly to prove that the tests can detect a bug. Each of the [Mutants] breaks one
// rule, and the lab's checker must catch it. [SteppedClock] is a correct daemon whose wall clock the lab can change.
//
// The product needs no hook for this. A comment //lab:NAME marks a line, an [Edit] describes the change, and `go build -overlay`
// compiles a changed copy. [Check] reports edits that no longer fit the source.
//
// Run one mutant as root with `make -C test lab ARGS='mutants no-wait'`. To add one, mark the line, extend Mutants, and add the faults that
// expose it to test/lab/plays.go.
//
// # Bugs without a mutant
//
// These are left out, because a lab run of 30 seconds cannot detect them:
//
//   - Releasing a ticket late or never only delays the successor, by at most 0.8 s.
//   - The watchdog and the progress check act only if a leader commits nothing for 3 or 10 s. That takes a rare race
//     (hashicorp/raft issue #696), which cluster/kills_test.go forces.
//   - Not restarting the wait for a ticket after a snapshot matters only if a follower lags by 512 entries and then leads within
//     0.8 s of that ticket.
//   - A missing fsync shows only after a power cut, because kill -9 leaves the page cache intact. memory-log and forgetful-vote
//     cover data that is never written.
//   - Trusting a stale answer to a poll only costs a second, because the transfer asks again.
package variant
