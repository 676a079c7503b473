// Package layer2 moves an address between the machines of one Ethernet segment, as VRRP does: the
// holder has it on an interface and announces it by gratuitous ARP or unsolicited neighbour
// advertisements. It needs no cloud, and a claim takes a millisecond.
//
// Some routers ignore announcements. So each announcement of the first minute is followed by an ordinary ARP request or
// a neighbour solicitation, from the address to the interface's gateways of the same family (gateway.go). These are
// the first two gateways of its widest routes in any routing table, whether or not they are in the address's subnet.
// The order is the kernel's, in which the main table may come last. Any other router gets only the announcements. Other
// machines read an ARP request from the address as an announcement, and the answer goes only to this machine.
//
// The holder is found by an ARP probe (RFC 5227) or a neighbour solicitation (RFC 4861), and is named
// by its MAC address. If another machine answers, it counts as the holder even if this machine has the
// address too: the claim that follows announces this machine again.
//
// The kernel removes the address after one second unless a goroutine of this process renews it, which
// it does five times a second (the keeper). So the address also disappears when the process is killed or
// stopped. A process that did not run for a second has lost the address: the keeper does not add it
// again, which takes a new claim. It tells the leader so (package reclaim).
//
// NetworkManager does not configure a flushed interface on which it finds an address. So an address that was removed,
// or is claimed on a flushed interface, waits on lo (flush.go). It is renewed there, and announcements that are due are
// sent. But a new series begins only when it is back on the interface, also after keepalived has let go of it. It moves
// to the interface when that is usable and has an address of the machine's own, or has been usable without one for a
// second. An IPv6 link-local address does not count. So a NetworkManager that is more than a second late when the
// carrier returns still finds the address, and stays away. It may also do so if lo refuses the address, as when IPv6 is
// off there, because the address then goes to the interface without a wait.
//
// While the address is on lo, the kernel accepts the clients' packets, with two exceptions: in a VRF, and if rp_filter
// is on, strict or loose, and the interface has no IPv4 address. But it answers no neighbour solicitation, and no ARP
// request if arp_ignore is set.
//
// Linux cannot renew an address without also adding it, so a flush goes unnoticed if it falls into the microseconds
// between a renewal's check and its write. With 100 addresses on a busy machine, that is about one flush in a hundred.
// Likewise, a process that freezes between a renewal's check of its age and its write adds that one address for a
// moment.
//
// With keep_without_majority, a former leader does not release its addresses, but hands them to the guard.
// The keeper then renews them without announcements. The guard listens and probes, and removes an address
// when another machine has it, or when the router no longer answers. The router is tested beforehand
// (router.go), at first with an ordinary ARP request from the interface's first address in its subnet. A router with a
// smaller subnet may ignore that request, and the address is then not kept. While an address is kept, the router gets
// only probes. They end a second after it has fallen silent.
//
// With many addresses, a look at the interface, at its addresses or at keepalived serves all of them for up to 25 ms
// (recent.go), and their probes share a socket (answers.go). Each renewal of an IPv6 address makes Linux go through all
// multicast groups of the interface, of which each address has one. That cost grows with the square of the addresses.
// A renewal looks whether its address is still there only if the kernel has reported a removal since the last look
// (network.TemporaryAddresses).
//
// The addresses may be on several interfaces (links.go). "The interface" is then that of the address in question.
//
// The right to write is checked right before the address is added, and again right after. If it has
// ended in between, the address is removed before it has been announced.
//
// The provider refuses to work with an address that was configured on this machine by hand or by another program, and
// does not change it. There are two exceptions, both only on the address's own interface:
//
//   - A running keepalived has the address in its configuration. The address is then shared: a paused cluster sees it
//     here, and a claim leaves keepalived's entry alone. The keeper adds its own when that entry is gone.
//   - It is a manual address (manual.go): this machine is a member, no running keepalived may manage the address, and
//     it is not the interface's first address of its family. A claim takes it over, and the node removes it on request.
//     The kernel's order tells which address is the first. For IPv6 that takes a kernel that lists the newest first.
//
// The package needs CAP_NET_ADMIN to change addresses, and CAP_NET_RAW to send ARP and neighbour
// discovery messages.
package layer2
