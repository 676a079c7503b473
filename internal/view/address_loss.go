package view

import "cmp"

// AddressLoss is what a node without a leader can tell people about the addresses.
type AddressLoss struct {
	Kind LossKind
	// Addresses lists the addresses concerned, as part of a sentence.
	Addresses string
}

// LossKind says how much is known of an AddressLoss.
type LossKind int

// The values of LossKind.
const (
	LossNone     LossKind = iota // a machine has each address, or the others have a leader
	LossPossible                 // another member had the addresses, and may have dropped them
	LossGivenUp                  // this node has dropped the addresses, and the others may have taken them
	LossCertain                  // no machine has the addresses
)

// JudgeAddressLoss returns what this node knows about the addresses. wasHolder says that it had them when it lost its leader.
func (s Status) JudgeAddressLoss(wasHolder bool) AddressLoss {
	var givenUp []string
	for _, ip := range s.Addresses {
		if wasHolder && (!ip.Kept || ip.Holder != s.Self) {
			givenUp = append(givenUp, ip.IP.String())
		}
	}
	mayLack := s.Raft.Leader == "" && s.Others == nil && s.MayLackAddress()
	unkept := cmp.Or(joinNames(s.listUnkeptAddresses(), "or"), "the address") // A witness may list no address.
	switch {
	case mayLack && !s.mayOtherHaveAddress():
		return AddressLoss{LossCertain, unkept}
	case len(givenUp) > 0:
		return AddressLoss{LossGivenUp, joinNames(givenUp, "and")}
	case mayLack:
		return AddressLoss{LossPossible, unkept}
	}
	return AddressLoss{}
}

// NameConfirmedHolder returns the member at which the leader has found addresses, and those addresses as part of a
// sentence. holder is "" if there is no such member.
func (s Status) NameConfirmedHolder() (holder, addresses string) {
	if s.Raft.Leader == "" {
		return "", ""
	}
	var held []string
	for _, ip := range s.Addresses {
		if ip.isSettled() && (holder == "" || ip.Holder == holder) {
			holder, held = ip.Holder, append(held, ip.IP.String())
		}
	}
	return holder, joinNames(held, "and")
}
