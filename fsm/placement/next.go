package placement

// Step is the leader's next action to bring a floating IP to the member where it belongs.
type Step int

// The values of Step. StepAdopt and StepGiveUp resolve a move that a leader has requested from the cloud and noted in the Raft
// log, but for which no answer from the cloud has been recorded.
const (
	StepRest   Step = iota // do nothing: the cloud has the address where it belongs, even if the Raft log does not show that yet
	StepVerify             // ask the cloud where the address is, without changing anything
	StepMove               // ask the cloud to move the address to where it belongs
	StepAdopt              // the cloud did carry out the unanswered request for a move: record that move
	StepGiveUp             // the cloud did not carry out the unanswered request for a move: drop it and decide again
)

// NextStep compares where an address belongs, which is on the member target, with an earlier order and with the cloud's
// answer. ordered is the target of an earlier request for a move that the cloud has not answered, or "" if there is
// none. Such a request may have taken effect, so it must be resolved before the address is sent elsewhere. verified is
// true if the cloud has just been asked where the address is. verifiedHolder is then the member that the cloud named,
// or "" if no member has the address. A leader calls NextStep only with such an answer: chooseAction in package cluster
// decides when to ask.
func NextStep(target, ordered string, verified bool, verifiedHolder string) Step {
	orderedElsewhere := ordered != "" && ordered != target
	switch {
	case orderedElsewhere && !verified:
		return StepVerify
	case orderedElsewhere && verifiedHolder == ordered:
		return StepAdopt
	case orderedElsewhere:
		return StepGiveUp
	case verified && verifiedHolder == target:
		return StepRest
	}
	return StepMove
}
