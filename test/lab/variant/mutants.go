package variant

import "slices"

// Mutants are daemons that break one rule each, on purpose. The lab's checker must catch each of them.
//
// Most scenes use the product's defaults (timing lan: heartbeat 300 ms, lease 150 ms; a
// ticket lives 750 ms) and three balancers lb1, lb2, lb3, of which lb1 ranks highest and
// holds the address. To hang the POSTs keeps a ticket from being released: a claim gives
// its ticket back with the answer, or after 4 s.
func Mutants() []Variant {
	return slices.Concat(ticketMutants(), writeMutants(), cloudMutants(), rankMutants(), storeMutants())
}

// Check returns an error if a mutant no longer fits the source of the module at root. It
// builds nothing.
func Check(root string) error {
	var edits []Edit
	for _, v := range slices.Concat(Mutants(), ReachMutants(), WalkMutants()) {
		edits = append(edits, v.Edits...)
	}
	_, err := edit(root, edits)
	return err
}

// ticketMutants break the rules of tickets.
func ticketMutants() []Variant {
	return []Variant{
		{
			Name:     "no-wait",
			Breaks:   "A new leader takes a ticket without waiting for its predecessor's to end.",
			Property: "P1",
			Scene: "timing {heartbeat: 150ms, election: 150ms, lease: 75ms}, so that an election is over before the " +
				"ticket is. Hang all POSTs. Move the address to an outsider. At lb1's \"ticket granted\", kill -9 its " +
				"daemon. The successor has a ticket 0.15 to 0.5 s later; it may have one after 798 ms only.",
			Edits: []Edit{{At: "foreign-ticket", New: always}},
		},
		{
			Name:     "late-ticket",
			Breaks:   "A ticket counts from when its commit was answered, not from before it was proposed.",
			Property: "P1",
			Scene: "One priority for all, so that whom raft elects also claims, and a lease of 250 ms. Delay what both others " +
				"send to the holder by 110 ms. Hang all POSTs. Move the address to an outsider, another one in each " +
				"round. At the holder's \"ticket granted\", kill -9 its daemon. The successor stored that ticket 110 ms " +
				"before and has its own 798 ms after that, when the other has 60 ms left. Four rounds, because an election " +
				"may be late.",
			Edits: []Edit{{At: "ticket-committed", Before: "tk.t0 = tk.issuer.readClocks()"}},
		},
		{
			Name:     "early-release",
			Breaks:   "A ticket is given back before the write that it is for, so that a successor need not wait.",
			Property: "P1",
			Scene: "Any claim: its \"write begun\" comes after its \"ticket released\". To be compared with Ticket.End(), " +
				"not with Until: the rest of its life was given away.",
			Edits: []Edit{{At: "ticket-taken", Before: "b.ticket.release(nil)"}},
		},
		{
			Name:     "wall-clock",
			Breaks:   "The wait for another node's ticket uses the wall clock.",
			Property: "P2",
			Scene: "Its clocks can be stepped, as SteppedClock's. Hang all POSTs. Kill HAProxy on lb1, which leads. At its " +
				"\"ticket granted\", when the others have stored it, step all clocks back by an hour; then kill -9 lb1's " +
				"daemon, and let the POSTs go. The next leader waits an hour for the ticket (\"waiting out a ticket\"), and lb2 could serve.",
			Stepped: true,
			Edits:   []Edit{{At: "stored-at", New: "$.Round(0)"}},
		},
	}
}

// writeMutants write without a valid ticket.
func writeMutants() []Variant {
	return []Variant{
		{
			Name:     "no-write-guard",
			Breaks:   "The ticket is not checked again when the request's bytes go to the socket.",
			Property: "P1",
			Scene: "Close all connections to the cloud, and make the way there so long that a new one takes longer than a " +
				"ticket lives. Kill HAProxy on lb3, then on lb1. \"write begun\" comes after the ticket's end; the product says \"write " +
				"refused\" instead.",
			Edits: []Edit{{At: "write-guard", New: never}},
		},
		{
			Name:     "blind-retry",
			Breaks:   "A request that failed is repeated under the same ticket, without a check.",
			Property: "P1",
			Scene: "One POST is accepted and its connection closed without an answer, at once (not hung: after 4 s the " +
				"ticket is over). Kill HAProxy on lb1. Two POSTs arrive with one ticket between them; the second " +
				"is refused with 422, and \"write begun\" is said once.",
			Edits: []Edit{{
				At:  "write",
				New: "func() (string, error) { if action, err := $; err == nil { return action, nil }; return $ }()",
			}},
		},
		{
			Name:     "claim-without-ticket",
			Breaks:   "A leader writes without taking a ticket.",
			Property: "P1",
			Scene:    "Any claim, such as the first. It logs neither \"ticket granted\" nor \"write begun\".",
			Edits: []Edit{{
				At:     "ticket",
				Before: "return func() error { return nil }, func(error) {}, nil",
			}},
		},
		{
			Name:     "minority-writes",
			Breaks:   "A leader that has lost its majority continues, with tickets that never committed.",
			Property: "P6",
			Scene: "Cut lb1 from all others and from the cloud. lb2 takes the address. When the last ticket of lb1 that a " +
				"majority has granted is over, let it reach the cloud again. It finds the address gone and takes it back, " +
				"which is P1 too: an old epoch after a new one.",
			Edits: []Edit{
				{At: "leadership-lost", New: "$ && leads"},
				{At: "lease", New: never},
				{At: "not-leading", New: "l.lead == nil || !l.lead.isReady()"},
				{At: "ticket-lost", New: never},
				{At: "ticket-term", New: never},
			},
		},
	}
}
