package view

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// This file decides which addresses share a fate, so that people read about that fate once. The status, the page,
// doctor and the other commands all use it. JSON and metrics do not.

// MaxNamedAddresses is how many addresses people read about one by one. A site with no more than that has no groups.
const MaxNamedAddresses = 3

// maxVariants is how many groups one Kind of fate may have. Beyond that, their differences count as details.
const maxVariants = 3

// Fate is what an output has to say about one address. Floating IPs and times of day in Kind and Text do not count
// when fates are compared, so an error that quotes its address equals the same error for another address.
type Fate struct {
	// Address is zero for a statement about no address, which is never grouped.
	Address netip.Addr
	// Kind has the data in which the addresses of a group must agree, such as the code and the holder.
	Kind string
	// Text has the rest, which may differ for each address: the ID of a request, for example.
	Text string
}

// AddressGroup is addresses that share a Fate. People read the words for the first address, which stand for all.
type AddressGroup struct {
	IPs []netip.Addr
	// DiffersInDetails says that the words for the first address are only an example.
	DiffersInDetails bool
}

// Group is an AddressGroup with the item, such as a finding, of each address.
type Group[T any] struct {
	AddressGroup
	Items []T
}

// GroupByFate returns the items in groups, in the order of their first items. site has all floating IPs.
func GroupByFate[T any](site []netip.Addr, items []T, fateOf func(T) Fate) (groups []Group[T]) {
	mask := newMask(site)
	fates := make([]Fate, len(items))
	for i, item := range items {
		fates[i] = fateOf(item)
	}
	for _, indexes := range mask.partition(fates) {
		var group Group[T]
		for _, i := range indexes {
			group.Items, group.IPs = append(group.Items, items[i]), append(group.IPs, fates[i].Address)
			if i != indexes[0] && mask.apply(fates[i].Text) != mask.apply(fates[indexes[0]].Text) {
				group.DiffersInDetails = true
			}
		}
		groups = append(groups, group)
	}
	return groups
}

// ListIPs returns the floating IPs.
func (s Status) ListIPs() []netip.Addr {
	ips := make([]netip.Addr, len(s.Addresses))
	for i := range s.Addresses {
		ips[i] = s.Addresses[i].IP
	}
	return ips
}

// mask takes a site's floating IPs, and times of day, out of texts.
type mask struct {
	isFloating map[netip.Addr]bool
	results    map[string]string // Most addresses have the same texts.
}

func newMask(site []netip.Addr) mask {
	m := mask{make(map[netip.Addr]bool, len(site)), map[string]string{}}
	for _, ip := range site {
		m.isFloating[ip] = true
	}
	return m
}

// addressOrTime matches what may be an IPv4 address, an IPv6 address or a time of day.
var addressOrTime = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+|\b[0-9a-f]{1,4}(?:::?[0-9a-f]{1,4}\b)+(?:::)?`)

// apply returns text without the floating IPs and the times of day.
func (m mask) apply(text string) string {
	result, isKnown := m.results[text]
	if !isKnown {
		result = addressOrTime.ReplaceAllStringFunc(text, func(word string) string {
			if ip, _ := netip.ParseAddr(word); m.isFloating[ip] || isTimeOfDay(word) {
				return "*"
			}
			return word
		})
		m.results[text] = result
	}
	return result
}

func isTimeOfDay(word string) bool {
	return slices.ContainsFunc([]string{time.TimeOnly, "15:04"}, func(layout string) bool {
		_, err := time.Parse(layout, word)
		return err == nil
	})
}

// partition returns the indexes of the fates by group, in the order of their first indexes.
func (m mask) partition(fates []Fate) (groups [][]int) {
	var candidates []int
	for i, fate := range fates {
		if fate.Address.IsValid() && len(m.isFloating) > MaxNamedAddresses {
			candidates = append(candidates, i)
		} else {
			groups = append(groups, []int{i})
		}
	}
	// An address may have several fates of one kind, such as one for each port. They never share a group.
	seen := map[Fate]int{}
	kindOf := func(i int) string {
		key := Fate{Address: fates[i].Address, Kind: m.apply(fates[i].Kind)}
		seen[key]++
		return fmt.Sprint(seen[key], " ", key.Kind)
	}
	for _, kind := range splitByKey(candidates, kindOf) {
		variants := splitByKey(kind, func(i int) string { return m.apply(fates[i].Text) })
		if len(variants) > maxVariants {
			variants = splitByKey(kind, func(i int) string { return oneline.WithoutNumbers(m.apply(fates[i].Text)) })
		}
		if len(variants) > maxVariants {
			variants = mergeRareVariants(variants)
		}
		groups = append(groups, variants...)
	}
	slices.SortFunc(groups, func(a, b []int) int { return a[0] - b[0] })
	return groups
}

// splitByKey returns the indexes in lists that have the same key. It calls keyOf once for each index.
func splitByKey(indexes []int, keyOf func(int) string) (lists [][]int) {
	positions := map[string]int{}
	for _, i := range indexes {
		key := keyOf(i)
		if _, isKnown := positions[key]; !isKnown {
			positions[key], lists = len(lists), append(lists, nil)
		}
		lists[positions[key]] = append(lists[positions[key]], i)
	}
	return lists
}

// mergeRareVariants returns the largest variant, if that has most of the addresses, and all other variants as one.
func mergeRareVariants(variants [][]int) [][]int {
	slices.SortStableFunc(variants, func(a, b []int) int { return len(b) - len(a) })
	largest, rest := variants[0], slices.Concat(variants[1:]...)
	if len(largest) <= len(rest) {
		return [][]int{slices.Sorted(slices.Values(slices.Concat(largest, rest)))}
	}
	slices.Sort(rest)
	return [][]int{largest, rest}
}

// Mention returns text, which is about the first address, with the other addresses in parentheses after that address.
// So the sentence needs no plural. Text that does not name the first address stays as it is.
func (g AddressGroup) Mention(text string) string {
	if len(g.IPs) < 2 {
		return text
	}
	for _, span := range findAddress(text, g.IPs[0]) {
		before, after := text[:span[1]], text[span[1]:]
		if rest := strings.TrimLeft(after, ".,:;"); rest == "" || rest[0] == ' ' { // not part of a URL, for example
			return before + " (" + g.describeOthers() + ")" + after
		}
	}
	return text
}

// ListIfCounted returns the addresses in ascending order if Mention only counts them, and otherwise nil.
func (g AddressGroup) ListIfCounted() []netip.Addr {
	if len(g.IPs) <= MaxNamedAddresses {
		return nil
	}
	return slices.SortedFunc(slices.Values(g.IPs), netip.Addr.Compare)
}

// describeOthers returns the addresses after the first, beginning with "and".
func (g AddressGroup) describeOthers() string {
	others := fmt.Sprintf("%d other addresses", len(g.IPs)-1)
	if len(g.IPs) <= MaxNamedAddresses {
		others = strings.Join(formatIPs(g.IPs[1:]), ", ")
	}
	if g.DiffersInDetails {
		return "and similarly " + others
	}
	return "and " + others
}

// findAddress returns the beginning and the end of each place at which text names ip.
func findAddress(text string, ip netip.Addr) [][]int {
	return slices.DeleteFunc(addressOrTime.FindAllStringIndex(text, -1), func(span []int) bool {
		return text[span[0]:span[1]] != ip.String()
	})
}

func formatIPs(ips []netip.Addr) []string {
	texts := make([]string, len(ips))
	for i, ip := range ips {
		texts[i] = ip.String()
	}
	return texts
}
