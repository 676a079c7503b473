package fsm

// Step is what the leader does next about a floating IP.
type Step int

// The steps.
const (
	StepRest   Step = iota // it is where it belongs; the log may not say so yet
	StepVerify             // ask the cloud where it is, and write nothing
	StepMove               // move it to where it belongs
	StepAdopt              // the cloud has carried out the open order without an answer: record that as a move
	StepGiveUp             // the cloud has not carried out the open order: delete that, and look at the rest again
)

// NextStep returns the next step for an address that belongs at target. open is the member for which there is an order that
// the cloud has not answered, "" without one. at is the member at which the cloud has just shown the address, "" if that
// is none; asked is false if it has not been asked.
func NextStep(target, open string, asked bool, at string) Step {
	switch other := open != "" && open != target; {
	case other && !asked:
		return StepVerify
	case other && at == open:
		return StepAdopt
	case other:
		return StepGiveUp
	case asked && at == target:
		return StepRest
	}
	return StepMove
}
