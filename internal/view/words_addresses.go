package view

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Headline returns where the addresses are, in a few words.
func (s Status) Headline() string {
	if len(s.Addresses) == 0 {
		return cmp.Or(s.Raft.Leader, "no member") + " leads"
	}
	var holders, places []string
	for _, ip := range s.Addresses {
		if len(s.Addresses) == 1 || (!ip.isSettled() && !s.Electing()) {
			return s.describeAlike(ip, s.Addresses, s.DescribePlace)
		}
		verb := " on "
		if len(places) == 0 {
			verb = " is on "
		}
		holders, places = append(holders, ip.HolderText()), append(places, ip.IP.String()+verb+ip.HolderText())
	}
	holders = slices.Compact(slices.Sorted(slices.Values(holders)))
	if len(holders) == 1 || len(places) > maxHeadlineAddresses {
		return fmt.Sprintf("%d addresses are on %s", len(s.Addresses), JoinNames(holders, "and"))
	}
	return strings.Join(places, ", ")
}

// maxHeadlineAddresses is how many addresses the Headline names if they are on different members.
const maxHeadlineAddresses = 4

// DescribePlace returns which member has ip, and to which it is moving.
func (s Status) DescribePlace(ip Address) string {
	holder, isMember := s.Member(ip.Holder)
	switch {
	case s.IsDuplicate(ip):
		return fmt.Sprintf("%s is on %s", ip.IP, s.DescribeMachines(ip, ""))
	case ip.State == AddressLost:
		return ip.String()
	case ip.IsOnlyLastSeen() && ip.Moving != nil && !ip.Moving.IsBlocked:
		return fmt.Sprintf("%s, and is to move to %s", ip.describeLastSeen(), ip.Moving.To)
	case ip.IsOnlyLastSeen():
		return ip.describeLastSeen()
	case isMember && ip.Moving != nil && ip.Moving.To != holder.ID && !ip.Moving.IsBlocked:
		return fmt.Sprintf("%s is moving from %s to %s", ip.IP, holder.ID, ip.Moving.To)
	case isMember:
		return fmt.Sprintf("%s is on %s", ip.IP, holder.ID)
	}
	return ip.String()
}

// String returns the floating IP, its state and its holder in a few words.
func (ip Address) String() string {
	if ip.Holder != "" && ip.State == AddressLost {
		return ip.IP.String() + " does not exist at the cloud, as far as buoy can see"
	}
	state := string(ip.State)
	if ip.State == AddressClaiming {
		state = "being claimed"
	}
	return fmt.Sprintf("%s is %s, held by %s", ip.IP, state, ip.HolderText())
}

// HolderText returns the name of the holder. If the holder is not a member, it describes the machine.
func (ip Address) HolderText() string {
	switch {
	case ip.Holder != "":
		return ip.Holder
	case ip.Instance != "" && isMAC(ip.Instance):
		return "the machine with the MAC address " + ip.Instance + " (not a member)"
	case ip.Instance != "":
		return "instance " + ip.Instance + " (not a member)"
	}
	return "nobody"
}

// isMAC reports whether an instance is a MAC address, as on an own network.
func isMAC(instance string) bool {
	_, err := net.ParseMAC(instance)
	return err == nil && strings.Contains(instance, ":")
}

// VerifiedText returns how certain the holder of ip is. The caller adds the time of the verification, if there is one.
func (s Status) VerifiedText(ip Address) string {
	unconfirmed := "not confirmed by the cloud"
	if s.OnOwnNetwork() {
		unconfirmed = "not confirmed"
	}
	if s.IsManual(ip) {
		unconfirmed = "added by hand, " + unconfirmed
	}
	if ip.IsUnconfirmed && len(ip.SeenOn) == 1 {
		unconfirmed = "seen in its metadata, " + unconfirmed
	}
	switch {
	case ip.VerifiedAt != nil && ip.State == AddressUnverified:
		return unconfirmed + ", last verified"
	case ip.VerifiedAt != nil:
		return "verified"
	}
	return unconfirmed
}

// DescribeHeldSince returns since when the holder has had ip, after a comma. It is "" if that is not known.
func (s Status) DescribeHeldSince(ip Address) string {
	if ip.Since == nil || (s.OnOwnNetwork() && s.Raft.Leader == "" && !ip.Kept) {
		return ""
	}
	return ", held since " + FormatTimeOfDay(s.Time, *ip.Since)
}

// FormatTransferCommand returns the command that moves ip to a member, or to the best member if member is "".
func (s Status) FormatTransferCommand(ip Address, member string) remedy.Command {
	command := strings.TrimSpace("sudo buoy transfer " + member)
	if len(s.Addresses) > 1 {
		command += " --ip " + ip.IP.String() // The command needs this flag if the addresses are spread.
	}
	return remedy.Command(command)
}

// DescribeMachines returns the machines in the SeenOn of ip as part of a sentence. It leaves out the one named except.
func (s Status) DescribeMachines(ip Address, except string) string {
	var machines []string
	for _, name := range ip.SeenOn {
		if _, isMember := s.Member(name); !isMember {
			machines = append(machines, Address{Instance: name}.HolderText())
		} else if name != except {
			machines = append(machines, name)
		}
	}
	return JoinNames(machines, "and")
}

// describeLastSeen returns that ip was last seen on its Holder.
func (ip Address) describeLastSeen() string {
	return fmt.Sprintf("%s was last seen on %s", ip.IP, ip.Holder)
}

// describeLastSeen returns where the addresses were last seen whose place nobody knows, or "" if there are none.
func (s Status) describeLastSeen() string {
	unknown := slices.DeleteFunc(slices.Clone(s.Addresses), func(ip Address) bool { return !ip.IsOnlyLastSeen() })
	var holders []string
	for _, ip := range unknown {
		holders = append(holders, ip.Holder)
	}
	slices.Sort(holders)
	switch len(unknown) {
	case 0:
		return ""
	case 1:
		return unknown[0].describeLastSeen()
	}
	return fmt.Sprintf("%d addresses were last seen on %s", len(unknown), JoinNames(slices.Compact(holders), "and"))
}

// FindConfirmedHolder returns the member at which the leader has found addresses, and those addresses. holder is "" if
// there is no such member.
func (s Status) FindConfirmedHolder() (holder string, held []netip.Addr) {
	if s.Raft.Leader == "" {
		return "", nil
	}
	for _, ip := range s.Addresses {
		if ip.isSettled() && (holder == "" || ip.Holder == holder) {
			holder, held = ip.Holder, append(held, ip.IP)
		}
	}
	return holder, held
}

// NameAddresses returns the first of the addresses and the number of the others, as part of a sentence.
func NameAddresses[T netip.Addr | string](addresses []T, conjunction string) string {
	switch len(addresses) {
	case 0:
		return "the address"
	case 1:
		return fmt.Sprint(addresses[0])
	case 2:
		return fmt.Sprintf("%v %s 1 other address", addresses[0], conjunction)
	}
	return fmt.Sprintf("%v %s %d other addresses", addresses[0], conjunction, len(addresses)-1)
}
