package keepalived

import (
	"errors"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// This file finds the mistakes in each vrrp_sync_group. keepalived only logs them, and runs with the instances that it
// could put into a group. So they do not stop a conversion, but they are the likely cause if the instances do not fit
// into one cluster.

// groupKeywords are the settings of a vrrp_sync_group.
var groupKeywords = strings.Fields(`group global_tracking sync_group_tracking_weight smtp_alert
	notify notify_master notify_backup notify_fault notify_stop notify_priority_changes
	track_bfd track_file track_interface track_process track_script`)

// groupMistake is a mistake in a vrrp_sync_group.
type groupMistake struct {
	line   *statement
	format string // names the group and the mistake
	args   []any  // may hold secrets
}

// groupChecker collects the mistakes of all groups.
type groupChecker struct {
	formatPosition func(*statement) string
	instances      []string          // the names of all instances
	groups         []string          // the names of the groups so far
	groupOf        map[string]string // the first group that lists an instance, by the instance's name
	mistakes       []groupMistake
}

// findGroupMistakes returns the mistakes of all groups.
func (c *conversion) findGroupMistakes() []groupMistake {
	checker := groupChecker{
		formatPosition: func(s *statement) string { return c.formatPosition(s.at) },
		groupOf:        map[string]string{},
	}
	for _, instance := range c.file.findAll("vrrp_instance") {
		checker.instances = append(checker.instances, instance.arg(1))
	}
	for _, s := range c.file.inner {
		switch {
		case s.keyword() == "vrrp_sync_group":
			checker.checkGroup(s)
		case s.keyword() != "track_group" && s.keyword() != "vrrp_instance" && hasGroupBlock(s):
			checker.addMistake(s, "%s is unknown, but has a group { }; write vrrp_sync_group", s.keyword())
		}
		for _, nested := range s.findAll("vrrp_sync_group") {
			checker.addMistake(nested, "vrrp_sync_group %s is inside of %s; write it after the } of that block",
				nested.arg(1), s.keyword())
		}
	}
	return checker.mistakes
}

// hasGroupBlock reports whether the block of s has a group { }. A line such as `group nogroup` does not count.
func hasGroupBlock(s *statement) bool {
	return slices.ContainsFunc(s.findAll("group"), func(group *statement) bool { return group.block })
}

func (g *groupChecker) addMistake(line *statement, format string, args ...any) {
	g.mistakes = append(g.mistakes, groupMistake{line, format, args})
}

// checkGroup adds the mistakes of one vrrp_sync_group.
func (g *groupChecker) checkGroup(group *statement) {
	name, lists := group.arg(1), group.findAll("group")
	if slices.Contains(g.groups, name) {
		g.addMistake(group, "vrrp_sync_group %s is defined twice; give each group its own name", name)
	}
	g.groups = append(g.groups, name)
	strays := slices.DeleteFunc(slices.Clone(group.inner), func(s *statement) bool {
		return slices.Contains(groupKeywords, s.keyword()) || s.keyword() == "vrrp_sync_group"
	})
	if len(listInnerLines(lists)) == 0 {
		g.explainNoMembers(group, lists, strays)
		return
	}
	for i, list := range lists {
		if i > 0 {
			g.addMistake(list, "vrrp_sync_group %s has a second group { }; write all names into the first", name)
		}
		if list.arg(1) != "" {
			strays = append(strays, &statement{at: list.at, words: list.words[1:]})
		}
		for _, line := range list.inner {
			g.checkMembers(name, line)
		}
	}
	for _, s := range strays {
		switch {
		case slices.Contains(g.instances, s.keyword()):
			g.addMistake(s, "vrrp_sync_group %s has %s outside of group { }; write it inside", name, s.keyword())
		case s.keyword() == "vrrp_instance":
			g.addMistake(s, "vrrp_sync_group %s contains vrrp_instance %s; end the group with } before it",
				name, s.arg(1))
		default:
			g.addMistake(s, "vrrp_sync_group %s has %s, which is not a setting of a group", name, s.keyword())
		}
	}
}

// explainNoMembers adds the mistake of a group that lists no instance. lists are its statements with the keyword group,
// and strays are its statements that are not settings of a group.
func (g *groupChecker) explainNoMembers(group *statement, lists, strays []*statement) {
	const fact, advice = "vrrp_sync_group %s has no members", "; write the names of its instances inside group { }"
	switch name := group.arg(1); {
	case len(lists) > 0:
		g.addMistake(group, fact+": group (%s) has no name between { and }"+advice, name, g.formatPosition(lists[0]))
	case len(strays) > 0:
		g.addMistake(group, fact+": found %s (%s), and no group { }"+advice,
			name, strays[0].keyword(), g.formatPosition(strays[0]))
	default:
		g.addMistake(group, fact+advice, name)
	}
}

// checkMembers adds the mistakes in a line of the group { } of the named group. It stops at the first unknown word,
// because the line may be a misplaced setting with a secret.
func (g *groupChecker) checkMembers(group string, line *statement) {
	for _, member := range line.words {
		first, isListed := g.groupOf[member]
		switch {
		case !slices.Contains(g.instances, member):
			g.addMistake(line, "vrrp_sync_group %s lists %s, but there is no vrrp_instance of that name", group, member)
			return
		case isListed && first == group:
			g.addMistake(line, "vrrp_sync_group %s lists %s twice", group, member)
		case isListed:
			g.addMistake(line, "vrrp_sync_group %s lists %s, which is in the group %s already; "+
				"an instance can be in only one", group, member, first)
		default:
			g.groupOf[member] = group
		}
	}
}

// joinGroupMistakes returns an error that names each mistake in a group, or nil if there are none.
func (c *conversion) joinGroupMistakes() error {
	var all []error
	for _, m := range c.groupMistakes {
		all = append(all, m.line.at.Errorf("%s", config.Printablef(m.format, m.args...)))
	}
	return errors.Join(all...)
}

// explainGroupMistakes reports each mistake in a group, in a comment and in the summary.
func (c *conversion) explainGroupMistakes() {
	for _, m := range c.groupMistakes {
		args := append([]any{c.formatPosition(m.line.at)}, m.args...)
		c.writeComment(0, "TODO: %s: "+m.format, args...)
		c.result.Missing = append(c.result.Missing, config.Printablef("%s: "+m.format, args...))
	}
}

// isGroupMistake reports whether explainGroupMistakes reports the statement.
func (c *conversion) isGroupMistake(s *statement) bool {
	return slices.ContainsFunc(c.groupMistakes, func(m groupMistake) bool { return m.line == s })
}
