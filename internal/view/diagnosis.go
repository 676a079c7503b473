package view

import "net/netip"

// Diagnosis is a Status as the daemon has it, with the results of package diagnosis that are not sent. The alerts, the
// page and the metrics read it. A Status that has come from the leader has none of these results: most are about a node
// that cannot ask a leader.
type Diagnosis struct {
	Status
	// Findings are the warnings from which the Problems were made, including those that a worse problem covers.
	Findings []Finding `json:"-"`
	// Others is the view of a member that has a leader, while this node has none; nil if none is known.
	Others *Status `json:"-"`
	// LostHolders are the members that have an address according to the cloud, while this node has no leader. On a
	// witness, they are the addresses that accept connections.
	LostHolders []LostHolder `json:"-"`
	// MayBeElsewhere says that another machine may have an address without this node's knowledge. It matters only on an
	// own network, while this node has no leader.
	MayBeElsewhere bool `json:"-"`
	// MayServe names the holders that do not answer this node, while nothing shows that their clients fail.
	MayServe []string `json:"-"`
	// ReplaysLog says that this node has a leader, but has not applied the log yet, so that it does not know the
	// holder.
	ReplaysLog bool `json:"-"`
}

// LostHolder is what a node without a leader has found out about the member at which the cloud has the address IP.
type LostHolder struct {
	IP netip.Addr
	// Member is "" on a witness, which can only find out that some machine accepts connections at IP.
	Member string
	// Accepts says that the member accepts connections of clients. HasTakenOver says that this node's log names another holder.
	Accepts, HasTakenOver bool
	// WasGiven says that the member has taken over although it has no leader either, usually because an operator has moved
	// the address.
	WasGiven bool
}
