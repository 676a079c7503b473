package variant

// WalkMutants each break one of the two ideas behind safety rule 8. The histories of test/walk must catch them.
func WalkMutants() []Variant {
	return []Variant{
		{
			Name: "restart-is-good-news", Breaks: "A member that does not say where to probe it counts as reachable.",
			Scene: "a member without its public link restarts",
			Edits: []Edit{{At: "unlocated", New: never}},
		},
		{
			Name: "restart-ends-doubt", Breaks: "A symptom counts as gone while nothing is known about it.",
			Scene: "restarts of the holder do not begin a wait anew",
			Edits: []Edit{{At: "lost-knowledge", New: never}},
		},
		{
			Name: "endless-wait", Breaks: "A guard against needless moves forbids a rescue.",
			Scene: "the next holder is closed too",
			Edits: []Edit{{At: "end-of-wait", New: "why.Delay"}},
		},
	}
}

// SlowRescueMutant lets every rescue wait for three minutes, and says so in the status. The judge of the random walks must catch it.
func SlowRescueMutant() Variant {
	const delayed = `result.delayedBy(p.remainingHoldDown(addr, p.currentSymptomRecord(addr, holder, ` +
		`map[bool]fsm.Symptom{true: fsm.SymptomSilence}[addr.Reach.MoveMayHelp]), poorTargetReason(target, 3*time.Minute)))`
	return Variant{
		Name: "slow-rescue", Breaks: "Every rescue waits for three minutes.", Scene: "random walks",
		Edits: []Edit{{At: "rescue", New: delayed}},
	}
}
