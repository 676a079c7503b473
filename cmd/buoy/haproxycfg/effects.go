package haproxycfg

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// maxShownServices is how many services a sentence names, and maxShownOmissions how many omissions get a sentence.
const (
	maxShownServices  = 20
	maxShownOmissions = 5
)

// opening lists the binds whose services a plan makes answer at one further address.
type opening struct {
	address   netip.Addr // a floating IP, or the private address
	isPrivate bool
	binds     []bind // in the order of the file
}

// noteOpening records that the service of b will also answer at address.
func (p *Plan) noteOpening(b bind, address netip.Addr, isPrivate bool) {
	i := slices.IndexFunc(p.openings, func(o opening) bool { return o.address == address })
	if i < 0 {
		i, p.openings = len(p.openings), append(p.openings, opening{address: address, isPrivate: isPrivate})
	}
	p.openings[i].binds = append(p.openings[i].binds, b)
}

// omission is a copy of a bind that a plan leaves out.
type omission struct {
	bind     bind
	at       netip.Addr
	owner    portOwner
	floating netip.Addr // the floating IP whose clients arrive at that address; zero for the private address
}

// leaveOut records an omission, unless another bind has caused it already.
func (p *Plan) leaveOut(left omission) {
	isSame := func(other omission) bool { return other.at == left.at && other.bind.firstPort == left.bind.firstPort }
	if !slices.ContainsFunc(p.omissions, isSame) {
		p.omissions = append(p.omissions, left)
	}
}

// describeOmissions says which ports the plan leaves out, why, and what follows.
func (p Plan) describeOmissions() (sentences []string) {
	var further []bind
	for i, left := range p.omissions {
		if i >= maxShownOmissions {
			further = append(further, left.bind)
			continue
		}
		ports := describeBindPorts([]bind{left.bind})
		effect := "the bridge cannot relay " + ports
		if left.floating.IsValid() {
			effect = fmt.Sprintf("clients of %v do not reach %s there", left.floating, left.bind.section.name)
		}
		const format = "HAProxy will not listen at %s of %v, because %s. So %s."
		sentences = append(sentences, fmt.Sprintf(format, ports, left.at, left.owner.reason, effect))
	}
	if len(further) > 0 {
		sentences = append(sentences, "For similar reasons, setup also leaves out "+describeBindPorts(further)+".")
	}
	if len(p.unusedIPs) > 0 {
		const format = "No site of HAProxy listens at %s. To offer one there, add a bind line for it yourself."
		sentences = append(sentences, fmt.Sprintf(format, fsm.ListNames(p.unusedIPs, len(p.unusedIPs))))
	}
	return sentences
}

// DescribeEffects says in whole sentences which services the new bind lines make answer at which addresses, and which
// ports the plan leaves out. It returns "" if there is nothing to say.
func (p Plan) DescribeEffects() string {
	var subjects []string // each is a list of services
	addresses := map[string][]string{}
	var private []string
	for _, o := range p.openings {
		services := describeServices(o.binds)
		if o.isPrivate {
			const format = "HAProxy will then offer %s at this machine's private address %v, for the other balancers."
			private = append(private, fmt.Sprintf(format, services, o.address))
			continue
		}
		if addresses[services] == nil {
			subjects = append(subjects, services)
		}
		addresses[services] = append(addresses[services], o.address.String())
	}
	var public []string
	for _, services := range subjects {
		where := fsm.ListNames(addresses[services], len(addresses[services]))
		const format = "HAProxy will then offer %s to everybody who can reach %s."
		public = append(public, fmt.Sprintf(format, services, where))
	}
	return oneline.CleanLines(strings.Join(slices.Concat(public, private, p.describeOmissions()), "\n"))
}

// describeServices names the sections of the binds with their ports, such as "www (port 80) and db (port 3306)". The
// binds must be in the order of the file.
func describeServices(binds []bind) string {
	var services []string
	for len(binds) > 0 {
		section := binds[0].section
		count := slices.IndexFunc(binds, func(b bind) bool { return b.section != section })
		if count < 0 {
			count = len(binds)
		}
		services = append(services, fmt.Sprintf("%s (%s)", section.name, describeBindPorts(binds[:count])))
		binds = binds[count:]
	}
	if more := len(services) - maxShownServices; more > 0 {
		services = append(services[:maxShownServices], fmt.Sprint(more, " more"))
	}
	last := len(services) - 1
	if last == 0 {
		return services[0]
	}
	return strings.Join(services[:last], ", ") + " and " + services[last]
}

// describeBindPorts returns the ports of the binds in words, such as "port 80" or "ports 443, 8000-8100".
func describeBindPorts(binds []bind) string {
	var ports []uint16
	for _, b := range binds {
		for port := b.firstPort; port <= b.lastPort; port++ {
			ports = append(ports, uint16(port))
		}
	}
	slices.Sort(ports)
	if ports = slices.Compact(ports); len(ports) == 1 {
		return "port " + formatPortRanges(ports)
	}
	return "ports " + formatPortRanges(ports)
}
