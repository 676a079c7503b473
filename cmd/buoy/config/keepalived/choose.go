package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// ErrNoInstance is returned if the configuration moves no address.
var ErrNoInstance = errors.New("nothing to convert: there is no vrrp_instance")

// SeveralClustersError is returned if the instances cannot be one cluster.
type SeveralClustersError struct {
	Reason error // the error without the advice to use the flag of `buoy convert`
}

func (e *SeveralClustersError) Error() string {
	return e.Reason.Error() + "; choose one with --instance NAME"
}

func (e *SeveralClustersError) Unwrap() error { return e.Reason }

// unit is a set of instances whose addresses move together: a single instance, the members of a vrrp_sync_group, or
// several instances of the same priority.
type unit struct {
	groups  []*statement // each vrrp_sync_group
	members []*statement // at least one vrrp_instance
}

// firstSection returns the statement that names the unit.
func (u unit) firstSection() *statement { return u.listSections()[0] }

func (u unit) name() string { return u.firstSection().arg(1) }

// listSections returns the groups and the members.
func (u unit) listSections() []*statement { return slices.Concat(u.groups, u.members) }

// readAll returns the first member's statements with one of the keywords. The statements of the other members have no
// effect, but are marked as read too.
func (u unit) readAll(keywords ...string) (found []*statement) {
	for _, member := range slices.Backward(u.members) {
		found = member.readAll(keywords...)
	}
	return found
}

// readLast returns the last statement that readAll finds, or nil.
func (u unit) readLast(keywords ...string) *statement { return lastStatement(u.readAll(keywords...)) }

// formatTracked returns what the unit tracks, as a text by which two units can be compared. It leaves out defaults that
// are written out, and the tracking of moot, which are interfaces. It marks no tracked line as read.
func (u unit) formatTracked(moot []string) string {
	var all []string
	for _, s := range u.listSections() {
		for _, n := range s.inner {
			for _, line := range n.inner {
				isOwn := line.words[0] == s.readLast("interface").arg(1)
				isMoot := n.words[0] == "track_interface" && (isOwn || slices.Contains(moot, line.words[0]))
				if strings.HasPrefix(n.words[0], "track_") && !isMoot {
					all = append(all, strings.TrimSuffix(strings.Join(line.words, " "), " weight 0"))
				}
			}
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "\n")
}

func (u unit) allowsPreemption() bool {
	return u.readLast("nopreempt", "preempt").keyword() != "nopreempt"
}

// readUnits returns a unit for each vrrp_sync_group, and a unit for each instance outside of the groups.
func (c *conversion) readUnits() []unit {
	for _, s := range c.file.readAll("vrrp_instance", "vrrp_sync_group") {
		if s.arg(1) == "" {
			c.recordError(s, "found no name")
		}
	}
	var units []unit
	var instances []*statement
	for _, i := range c.file.readAll("vrrp_instance") {
		if slices.ContainsFunc(instances, func(first *statement) bool { return first.arg(1) == i.arg(1) }) {
			i.read = false // keepalived also ignores a second instance of the same name.
			continue
		}
		instances = append(instances, i)
	}
	for _, g := range c.file.readAll("vrrp_sync_group") {
		names := readGroupMembers(g)
		u := unit{groups: []*statement{g}}
		var others []*statement
		for _, i := range instances {
			if slices.Contains(names, i.arg(1)) {
				u.members = append(u.members, i)
			} else {
				others = append(others, i)
			}
		}
		instances = others
		g.read = len(u.members) > 0
		if g.read {
			units = append(units, u)
		}
	}
	for _, i := range instances {
		units = append(units, unit{members: []*statement{i}})
	}
	return units
}

// readGroupMembers returns the names of the instances in a vrrp_sync_group.
func readGroupMembers(group *statement) (names []string) {
	for _, line := range listInnerLines(group.readAll("group")) {
		names = append(names, line.words...)
	}
	return names
}

// chooseUnits selects the unit to convert: the unit with the given name or, if name is "", all units merged into one.
func (c *conversion) chooseUnits(name string) error {
	chosen := c.readUnits()
	if len(chosen) == 0 {
		return c.newNoInstanceError()
	}
	if name != "" {
		i := slices.IndexFunc(chosen, func(u unit) bool {
			return slices.ContainsFunc(u.listSections(), func(s *statement) bool { return s.arg(1) == name })
		})
		if i < 0 {
			return errors.Join(c.joinGroupMistakes(), vrrpconf.Position{File: c.path}.Errorf(
				"found no vrrp_instance %q; there are: %s", name, joinUnits(chosen, unit.name)))
		}
		c.skippedUnits = slices.Concat(chosen[:i], chosen[i+1:])
		chosen = chosen[i : i+1]
	}
	c.mergedUnits = chosen
	interfaces := c.listSpannedInterfaces(chosen)
	c.spansInterfaces = interfaces != nil
	if err := c.refuseDifferences(chosen, interfaces); err != nil {
		return cmp.Or(c.joinGroupMistakes(), err) // The instances of a correct group may differ.
	}
	for _, u := range chosen {
		c.prioritiesDiffer = c.prioritiesDiffer || c.readPriority(u) != c.readPriority(chosen[0])
		c.groups = append(c.groups, u.groups...)
		c.members = append(c.members, u.members...)
		for _, s := range u.listSections() {
			s.isSection = true
		}
	}
	return nil
}

// listSpannedInterfaces returns the interfaces of the units' addresses, if there are several, and if the provider
// layer2 can take all units. Otherwise it returns nil. Addresses on several interfaces are a sign of an own network, so
// a program speaks against layer2 only if it shows signs of moving an address.
func (c *conversion) listSpannedInterfaces(units []unit) (interfaces []string) {
	for _, u := range units {
		virtual := c.readVirtualAddresses(u)
		isMoved := slices.ContainsFunc(findMovers(u.readMasterPrograms(), virtual), program.seemsToMove)
		if len(virtual) == 0 || virtual[0].isLocal() || isMoved {
			return nil
		}
		for _, a := range virtual {
			if a.iface != "" && !a.isLocal() && !slices.Contains(interfaces, a.iface) {
				interfaces = append(interfaces, a.iface)
			}
		}
	}
	if len(interfaces) < 2 {
		return nil
	}
	return interfaces
}

// The differences between instances that an active-active site has.
const (
	differentPriority   = "priority"
	differentPreemption = "preemption"
)

// refuseDifferences returns an error if the units cannot be one cluster. interfaces is the result of
// listSpannedInterfaces.
func (c *conversion) refuseDifferences(units []unit, interfaces []string) error {
	refuse := func(what, advice string) error {
		names := joinUnits(units, func(u unit) string { return fmt.Sprintf("%s (%d)", u.name(), c.readPriority(u)) })
		const format = "found instances that differ in %s, %s%s: %s is a cluster of its own"
		reason := vrrpconf.Position{File: c.path}.Errorf(format, what, names, c.describeGroupsOfOne(units), advice)
		return &SeveralClustersError{reason}
	}
	var refusal error // for an active-active site. Its advice would be in vain beside any other difference.
	for _, u := range units {
		what := c.describeDifference(units[0], u, interfaces)
		switch {
		case what == differentPriority, what == differentPreemption && c.isActiveActive(units[0], u, interfaces):
			refusal = refuse(what, "one cluster keeps all addresses on one balancer. For that, "+
				config.AdviceOnActiveActive+". Otherwise each instance")
		case what != "":
			return refuse(what, "they may be on different machines, so each")
		}
	}
	return refusal
}

// describeGroupsOfOne returns a clause for each unit that is a group with a single member. That is allowed, but the
// operator may have forgotten the others.
func (c *conversion) describeGroupsOfOne(units []unit) (clauses string) {
	for _, u := range units {
		if len(u.groups) > 0 && len(u.members) == 1 {
			clauses += config.Printablef(", and vrrp_sync_group %s (%s) has only one member",
				u.name(), c.formatPosition(u.firstSection().at))
		}
	}
	return clauses
}

// describeDifference returns the difference that keeps two units from being one cluster, or "" if they can be merged.
// Different priorities do not matter with a cloud, where the balancers can share the addresses. If there are
// interfaces, it does not matter which of them a unit uses or tracks.
func (c *conversion) describeDifference(a, b unit, interfaces []string) string {
	delay := func(u unit) time.Duration { return c.readSeconds(u.readLast("preempt_delay"), 0, 1000) }
	switch {
	case a.formatTracked(interfaces) != b.formatTracked(interfaces):
		return "their checks"
	case a.allowsPreemption() != b.allowsPreemption() || delay(a) != delay(b):
		return differentPreemption
	case c.describeMover(a, interfaces) != c.describeMover(b, interfaces):
		return "what moves the addresses"
	case c.isActiveActive(a, b, interfaces):
		return differentPriority
	}
	return ""
}

// isActiveActive reports whether two units prefer different balancers, and have a common provider that lacks `spread`.
func (c *conversion) isActiveActive(a, b unit, interfaces []string) bool {
	mover := c.describeMover(a, interfaces)
	return c.readPriority(a) != c.readPriority(b) && mover == c.describeMover(b, interfaces) &&
		clouds.Of(mover).APIURL == ""
}

// describeMover returns what moves the addresses of u, as a text by which two units can be compared: an interface, a
// cloud or a command. It returns "" if there are interfaces, since layer2 then moves all addresses.
func (c *conversion) describeMover(u unit, interfaces []string) string {
	virtual := c.readVirtualAddresses(u)
	moving := findMovers(u.readMasterPrograms(), virtual)
	switch {
	case interfaces != nil:
		return ""
	case len(moving) == 0 && len(virtual) > 0:
		return virtual[0].iface
	case len(moving) == 0:
		return c.readInterface(u.members[0])
	case clouds.Of(moving[0].detectAPI()).APIURL != "":
		return moving[0].detectAPI()
	}
	ips := append(listIPs(virtual), vrrpconf.ListArgumentIPs(moving[0].argv)...)
	return strings.Join(moving[0].buildClaimCommand(ips), " ")
}

// newNoInstanceError returns [ErrNoInstance] with the reasons that are known.
func (c *conversion) newNoInstanceError() error {
	err := ErrNoInstance
	for _, at := range c.source.MissingIncludes {
		err = fmt.Errorf("%w; include (%s): no such file here", err, c.formatPosition(at))
	}
	for _, n := range c.file.inner {
		if n.block && unsupported[n.words[0]] == "" && !n.read && !slices.Contains(unneeded, n.words[0]) {
			err = fmt.Errorf("%w; %s (%s) is unknown", err, config.Printable(n.words[0]), c.formatPosition(n.at))
		}
	}
	for _, m := range c.groupMistakes {
		err = fmt.Errorf("%w; %s: %s", err, c.formatPosition(m.line.at), config.Printablef(m.format, m.args...))
	}
	return err
}

// joinUnits returns the text of each unit, separated by commas.
func joinUnits(units []unit, text func(unit) string) string {
	var all []string
	for _, u := range units {
		all = append(all, text(u))
	}
	return strings.Join(all, ", ")
}
