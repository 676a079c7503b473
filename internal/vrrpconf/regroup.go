package vrrpconf

import "slices"

// keepalived forgives most stray or missing braces, after which a block is somewhere else in this package's tree. The
// functions of this file find the instances and their addresses without the braces.

// lacksOpeningBrace reports whether an instance, or one of the blocks that it usually has, lacks its {. If a } is
// missing too, that is the only sign of a mistake.
func lacksOpeningBrace(root *Statement) bool {
	keywords := append([]string{"vrrp_instance", "authentication"}, AddressBlocks...)
	return slices.ContainsFunc(flatten(root), func(s *Statement) bool {
		return !s.IsBlock && slices.Contains(keywords, s.Words[0])
	})
}

// regroupByKeywords returns a tree in which each instance or group has all statements up to the next instance or group,
// from any depth. The statements before the first one count as an instance too, whose own line may have been
// unreadable.
func regroupByKeywords(root *Statement) *Statement {
	section := &Statement{Words: []string{"vrrp_instance"}}
	regrouped := &Statement{Inner: []*Statement{section}}
	all := flatten(root)
	for i, s := range all {
		switch keyword := s.Words[0]; {
		case keyword == "vrrp_instance", keyword == "vrrp_sync_group":
			section = &Statement{Words: s.Words}
			regrouped.Inner = append(regrouped.Inner, section)
		case slices.Contains(AddressBlocks, keyword) && !s.IsBlock:
			section.Inner = append(section.Inner, &Statement{Words: s.Words, Inner: takeAddressLines(all[i+1:])})
		default:
			section.Inner = append(section.Inner, s)
		}
	}
	return regrouped
}

// takeAddressLines returns the statements before the first one that does not begin with an address.
func takeAddressLines(statements []*Statement) []*Statement {
	for i, s := range statements {
		if _, isIP := ParseIP(s.Words[0]); !isIP {
			return statements[:i]
		}
	}
	return statements
}

// flatten returns the statements at any depth below root, in the order of their lines.
func flatten(root *Statement) (all []*Statement) {
	var add func(block *Statement)
	add = func(block *Statement) {
		for _, s := range block.Inner {
			all = append(all, s)
			add(s)
		}
	}
	add(root)
	return all
}
