package variant

// cloudMutants ignore the cloud's answer, or trust it too early.
func cloudMutants() []Variant {
	return []Variant{
		{
			Name:     "no-verify",
			Breaks:   "A claim that the cloud has accepted is never checked in this term.",
			Property: "P2",
			Scene: "The next two actions end as errored. Kill HAProxy on lb1. The leader says \"claim confirmed\", and so does lb2, " +
				"which leads next. The address stays on lb1.",
			Edits: []Edit{
				{At: "elsewhere", New: never},
				{At: "drift", Before: "a.recordConfirmation()\nreturn true, nil"},
			},
		},
		{
			Name:     "no-reconcile",
			Breaks:   "A leader that has claimed never checks the cloud again.",
			Property: "P4",
			Scene:    "Move the address to an outsider, 3 s after the last change or later. Nothing follows.",
			Edits: []Edit{
				{At: "next-look", New: "$.Add(24 * time.Hour)"},
				{At: "hinted-look", New: never},
			},
		},
		{
			Name:     "no-pending-check",
			Breaks:   "A leader posts again and again while the cloud is still at work on the address.",
			Property: "P4",
			Scene: "The cloud takes 4 s to move the address. Kill HAProxy on lb1, or move the address away. The leader posts at " +
				"0, 0.3, 0.8, 1.8 and 3.8 s, each with a ticket of its own; the cloud refuses all but the first with 422. " +
				"To be counted by arrival, not by acceptance: the product posts once, and not again by the same node in " +
				"the same epoch while its first is under way.",
			Edits: []Edit{
				{At: "at-rest", New: always},
				{At: "under-way", New: never},
			},
		},
	}
}

// rankMutants break the rules of rank and fitness.
func rankMutants() []Variant {
	return []Variant{
		{
			Name:     "stale-health",
			Breaks:   "A member in FAULT may hold the address and claim it.",
			Property: "P3",
			Scene: "Kill HAProxy on lb1. When the times that P3 allows for are over (Detect, Assign), move the address to " +
				"an outsider. lb1, unfit, takes it back. P2 objects too, since lb2 could serve.",
			Edits: []Edit{
				{At: "fault", New: never},
				{At: "unknown-health", New: never},
				// Or it would lose the address because the failed check lowers its priority.
				{At: "rivals", Before: "if holder.Report.Health == fsm.HealthFault { continue }"},
			},
		},
		{
			Name:     "no-stepdown",
			Breaks:   "A holder in FAULT keeps the address.",
			Property: "P2",
			Scene:    "Kill HAProxy on lb1. The verdict is FAULT, and the address stays.",
			Edits:    []Edit{{At: "unfit-holder", Before: "if known { return stay }"}},
		},
		{
			Name:     "unfit-target",
			Breaks:   "The best other member gets the address, fit or not.",
			Property: "P3",
			Scene: "Kill HAProxy on lb2, wait until P3 allows for no ignorance any more (Detect, Assign), and kill it on lb1. The " +
				"address goes to lb2, and lb3 could serve.",
			Edits: []Edit{
				{At: "unfit-target", New: "candidate.Report != nil && candidate.Member.ID != addr.Holder && !p.isFull(addr, candidate)"},
				// Or a member that serves would come first.
				{At: "sort-targets", New: "slices.SortStableFunc(targets, func(_, _ rankedTarget) int { return 0 })"},
				// Or the order would be withdrawn at once.
				{At: "holder-fit", New: "func() (bool, fsm.Reason) { fit, why := $; return fit || addr.Moving, why }()"},
			},
		},
		{
			Name:     "dead-target",
			Breaks:   "A member gets the address because its last report was good, without a check that it is still there.",
			Property: "P3",
			Scene: "Freeze lb2's daemon and kill its HAProxy at once, so that it cannot report that. 1 s later, before it counts as " +
				"unreachable, kill HAProxy on lb1. The address goes to lb2, and lb3 could serve.",
			Edits: []Edit{{At: "target-probed", New: never}},
		},
		{
			Name:     "no-own-fault",
			Breaks:   "A leader whose own token no longer works keeps leading.",
			Property: "P4",
			Scene: "Revoke lb1's token, and move the address away. lb1 asks with 401 for ever; lb2, whose token works, does " +
				"not take over.",
			Edits: []Edit{{At: "own-fault", New: never}},
		},
		{
			Name:     "one-witness",
			Breaks:   "A leader that gets no answer from the holder treats it as lost without asking the others.",
			Property: "P5",
			Scene: "Revoke lb1's token, so that it holds the address and another member leads. Cut these two from one another " +
				"for a second. The third hears both, and nothing may move.",
			Edits: []Edit{{At: "majority", New: never}},
		},
		{
			Name:     "greedy-spread",
			Breaks:   "Of two addresses that are spread both go to the balancer of the highest priority.",
			Property: "P9",
			Scene:    "Two addresses and spread: true. Nothing else is needed.",
			Edits: []Edit{
				{At: "fewest", New: "0"},
				{At: "two-fewer", New: never},
			},
		},
		{
			Name:     "eager-preempt",
			Breaks:   "A node with preempt: false takes the address from a healthy holder of lower rank.",
			Property: "P5",
			Scene: "preempt: false on all, lb1 ranks highest. Kill HAProxy on lb1; lb2 takes over. Start it again when " +
				"the time that P5 allows for (Cause, Assign) is over: lb1 takes the address back. Its return is no " +
				"reason for a move (MayMove false).",
			Edits: []Edit{{At: "no-preempt", New: never}},
		},
		{
			Name:     "equal-moves",
			Breaks:   "Among equals the one with the higher address takes the floating IP from a healthy holder.",
			Property: "P5",
			Scene: "One priority for all, preempt true. The address comes to rest at lb3, if its listen address is the " +
				"highest. Kill HAProxy on lb3; lb2 takes over. Start it again when the time that P5 allows for (Cause, " +
				"Assign) is over: lb3 takes the address back. Its return is no reason for a move (MayMove false).",
			Edits: []Edit{{
				At:  "rivals",
				New: "compareRank(standby.Candidate, holder) <= 0",
			}},
		},
	}
}

// storeMutants lose acknowledged data when they are killed.
func storeMutants() []Variant {
	return []Variant{
		{
			Name:     "forgetful-vote",
			Breaks:   "Term and vote are lost when the process ends.",
			Property: "P7",
			Scene: "Let the term rise a little (kill the leader's daemon twice), then kill -9 all daemons at once and start " +
				"them. \"leading\" says a term that was there before. Every ticket is void then, for a smaller epoch is " +
				"never newer: no claim works, which P2 sees after a move.",
			Edits: []Edit{
				{At: "stored-vote", New: "raft.NewInmemStore()"},
				{At: "stored-term", Before: "return nil"}, // or the daemon finds its directory damaged
			},
		},
		{
			Name:     "memory-log",
			Breaks:   "The log, and membership with it, is lost when the process ends.",
			Property: "P2",
			Scene: "kill -9 all daemons at once and start them; kill HAProxy on the holder. No member knows the others, " +
				"none leads, nothing moves. (That the members are forgotten is P7, but no leader says so. One that is " +
				"killed alone gets the log from the others.)",
			Edits: []Edit{{At: "stored-log", New: "raft.NewInmemStore()"}},
		},
		{
			Name:     "early-ack",
			Breaks:   "A join is acknowledged 5 s before it is proposed, so that a leader that dies meanwhile loses it.",
			Property: "P7",
			Scene: "Any join, the leader's status being sampled: `buoy join` has returned, and for 5 s the leader counts a " +
				"voter too few.",
			Edits: []Edit{
				{At: "promotion", Before: "time.AfterFunc(5*time.Second, func() { $ })\nreturn nil"},
				{At: "late-promotion", New: always}, // nor is it done by the next tick
				{At: "joined", New: always},
			},
		},
	}
}
