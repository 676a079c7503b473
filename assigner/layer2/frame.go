package layer2

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net"
	"net/netip"
)

// The protocol numbers, named as in their RFCs.
const (
	etherARP  = 0x0806
	etherIPv6 = 0x86dd

	arpRequest = 1 // RFC 826
	arpReply   = 2

	protocolICMPv6        = 58 // RFC 4443
	neighborSolicitation  = 135
	neighborAdvertisement = 136
	sourceLinkLayer       = 1 // RFC 4861, section 4.6.1
	targetLinkLayer       = 2
	flagOverride          = 0x20000000 // section 4.4
	neighborHopLimit      = 255        // a forwarded packet has a lower hop limit

	etherLen = 14
	arpLen   = 28
	ipv6Len  = 40
	ndLen    = 32 // the message from its type to its target address, and one link-layer option
)

var (
	broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	noMAC     = net.HardwareAddr{0, 0, 0, 0, 0, 0}
	allNodes  = netip.MustParseAddr("ff02::1")
)

// buildAnnouncements returns the frames that tell the neighbours that mac has ip. For IPv4 these are a gratuitous
// ARP request and a reply, since some systems accept only one of them (RFC 5944, section 4.6); for IPv6 it is
// an unsolicited neighbour advertisement with the override flag (RFC 4861, section 7.2.6).
func buildAnnouncements(mac net.HardwareAddr, ip netip.Addr) [][]byte {
	if ip.Is6() {
		return [][]byte{buildND(mac, ip, allNodes, neighborAdvertisement, flagOverride, ip)}
	}
	return [][]byte{
		buildARP(arpRequest, mac, ip, noMAC, ip),
		buildARP(arpReply, mac, ip, mac, ip),
	}
}

// buildProbe returns the frame that asks which machine has ip. The sender address of an ARP probe is empty, so
// that no neighbour table changes (RFC 5227, section 2.1.1). If source is valid, the frame is an ordinary ARP request
// from there instead. A neighbour solicitation comes from source, the link-local address, so that the answer is not
// sent to all nodes.
func buildProbe(mac net.HardwareAddr, source, ip netip.Addr) []byte {
	if ip.Is6() {
		return buildND(mac, source, solicitedNodeGroup(ip), neighborSolicitation, 0, ip)
	}
	return buildARP(arpRequest, mac, cmp.Or(source, netip.IPv4Unspecified()), noMAC, ip)
}

// buildProbeTo is buildProbe for a probe that goes only to the machine with the MAC address to. If to is nil, the probe goes to all
// machines.
func buildProbeTo(to, mac net.HardwareAddr, source, ip netip.Addr) []byte {
	frame := buildProbe(mac, source, ip)
	if to != nil && ip.Is6() {
		frame = buildND(mac, source, ip, neighborSolicitation, 0, ip)
	}
	copy(frame, to) // An Ethernet frame begins with its destination.
	return frame
}

// parseAnswer reports whether a received frame says that its sender has an address. It returns that address, and the
// sender's MAC address.
func parseAnswer(frame []byte) (ip netip.Addr, from net.HardwareAddr, isAnswer bool) {
	if ip, from, isAnswer = parseARPAnswer(frame); isAnswer {
		return ip, from, true
	}
	return parseNDAnswer(frame)
}

// buildEthernetHeader returns the header of an Ethernet frame, with capacity for size more bytes.
func buildEthernetHeader(dst, src net.HardwareAddr, kind uint16, size int) []byte {
	b := make([]byte, 0, etherLen+size)
	b = append(b, dst...)
	b = append(b, src...)
	return binary.BigEndian.AppendUint16(b, kind)
}

// buildARP returns a broadcast ARP packet for IPv4 over Ethernet (RFC 826).
func buildARP(op uint16, senderMAC net.HardwareAddr, sender netip.Addr, targetMAC net.HardwareAddr, target netip.Addr) []byte {
	b := buildEthernetHeader(broadcast, senderMAC, etherARP, arpLen)
	b = append(b, 0, 1, 8, 0, 6, 4) // Ethernet, IPv4, the lengths of their addresses
	b = binary.BigEndian.AppendUint16(b, op)
	b = append(b, senderMAC...)
	b = append(b, sender.AsSlice()...)
	b = append(b, targetMAC...)
	return append(b, target.AsSlice()...)
}

// parseARPAnswer is parseAnswer for IPv4. It accepts requests and replies alike.
func parseARPAnswer(frame []byte) (netip.Addr, net.HardwareAddr, bool) {
	if len(frame) < etherLen+arpLen || !bytes.Equal(frame[12:20], []byte{8, 6, 0, 1, 8, 0, 6, 4}) {
		return netip.Addr{}, nil, false
	}
	return netip.AddrFrom4([4]byte(frame[28:32])), frame[22:28], true
}

// isARPRequest reports whether a frame that parseAnswer has accepted is an ARP request.
func isARPRequest(frame []byte) bool {
	return binary.BigEndian.Uint16(frame[12:]) == etherARP && binary.BigEndian.Uint16(frame[20:]) == arpRequest
}

// buildND returns a neighbour discovery message about target (RFC 4861, sections 4.3 and 4.4), with its link-layer
// address option. The frame goes to the multicast group dst.
func buildND(mac net.HardwareAddr, src, dst netip.Addr, kind byte, flags uint32, target netip.Addr) []byte {
	group := dst.As16()
	b := buildEthernetHeader(append(net.HardwareAddr{0x33, 0x33}, group[12:]...), mac, etherIPv6, ipv6Len+ndLen)
	b = append(b, 0x60, 0, 0, 0, 0, ndLen, protocolICMPv6, neighborHopLimit)
	b = append(b, src.AsSlice()...)
	b = append(b, dst.AsSlice()...)
	option := byte(targetLinkLayer)
	if kind == neighborSolicitation {
		option = sourceLinkLayer
	}
	b = append(b, kind, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, flags)
	b = append(b, target.AsSlice()...)
	b = append(b, option, 1) // the option's length is in units of 8 bytes
	b = append(b, mac...)
	binary.BigEndian.PutUint16(b[etherLen+ipv6Len+2:], computeChecksum(b[etherLen:]))
	return b
}

// parseNDAnswer is parseAnswer for IPv6. It ignores the checksum, which a frame from the same machine does not have yet.
func parseNDAnswer(frame []byte) (netip.Addr, net.HardwareAddr, bool) {
	const body = etherLen + ipv6Len
	if len(frame) < body+24 || binary.BigEndian.Uint16(frame[12:]) != etherIPv6 ||
		frame[etherLen+6] != protocolICMPv6 || frame[etherLen+7] != neighborHopLimit ||
		frame[body] != neighborAdvertisement || frame[body+1] != 0 {
		return netip.Addr{}, nil, false
	}
	ip := netip.AddrFrom16([16]byte(frame[body+8 : body+24]))
	if o := frame[body+24:]; len(o) >= 8 && o[0] == targetLinkLayer && o[1] == 1 {
		return ip, o[2:8], true
	}
	return ip, frame[6:12], true
}

// solicitedNodeGroup returns the solicited-node multicast group of ip (RFC 4291, section 2.7.1).
func solicitedNodeGroup(ip netip.Addr) netip.Addr {
	group := netip.MustParseAddr("ff02::1:ff00:0").As16()
	addr := ip.As16()
	copy(group[13:], addr[13:])
	return netip.AddrFrom16(group)
}

// computeChecksum returns the checksum of an ICMPv6 message and its pseudo-header (RFC 8200, section 8.1). The
// packet has no extension headers, and its checksum field is zero.
func computeChecksum(packet []byte) uint16 {
	length := uint32(len(packet) - ipv6Len)
	sum := length + protocolICMPv6
	for i := 8; i+1 < len(packet); i += 2 { // the addresses, then the message
		sum += uint32(binary.BigEndian.Uint16(packet[i:]))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
