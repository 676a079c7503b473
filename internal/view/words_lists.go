package view

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has the short forms of a long list of addresses: ranges for people, and patterns for a shell.

// maxRanges is how many ranges and single addresses a sentence lists.
const maxRanges = 6

// FormatRanges returns all of ips in ranges, such as "192.0.2.1 to 192.0.2.9 and 192.0.2.20". The result is false if
// they are too scattered for that.
func FormatRanges(ips []netip.Addr) (text string, isShort bool) {
	var ranges []string
	for _, run := range splitIntoRuns(ips) {
		if len(run) > 2 {
			ranges = append(ranges, fmt.Sprintf("%s to %s", run[0], run[len(run)-1]))
		} else {
			ranges = append(ranges, formatIPs(run)...)
		}
	}
	if len(ranges) > maxRanges {
		return "", false
	}
	return JoinNames(ranges, "and"), true
}

// FormatAddressList returns a list from a configuration: a short list in brackets, and a long one in a few words.
func FormatAddressList(ips []netip.Addr) string {
	if len(ips) <= MaxNamedAddresses {
		return fmt.Sprint(ips)
	}
	if ranges, isShort := FormatRanges(ips); isShort {
		return ranges
	}
	return NameAddresses(ips, "and")
}

// splitIntoRuns returns ips in ascending order, in lists of consecutive addresses.
func splitIntoRuns(ips []netip.Addr) (runs [][]netip.Addr) {
	sorted := slices.SortedFunc(slices.Values(ips), netip.Addr.Compare)
	for i, ip := range sorted {
		if i == 0 || sorted[i-1].Next() != ip {
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], ip)
	}
	return runs
}

// formatShellList returns words that bash expands to ips, each with suffix, such as 192.0.2.{1..9}. A short list has
// the addresses themselves.
func formatShellList(ips []netip.Addr, suffix string) string {
	if len(ips) <= MaxNamedAddresses {
		return strings.Join(formatIPs(ips), suffix+" ") + suffix
	}
	var beginnings []string
	endings := map[string][]string{} // the last numbers of the addresses, by all that precedes them
	for _, text := range formatIPs(slices.SortedFunc(slices.Values(ips), netip.Addr.Compare)) {
		last := strings.LastIndexAny(text, ".:") + 1
		if endings[text[:last]] == nil {
			beginnings = append(beginnings, text[:last])
		}
		endings[text[:last]] = append(endings[text[:last]], text[last:])
	}
	var words []string
	for _, beginning := range beginnings {
		words = append(words, beginning+formatBraces(endings[beginning])+suffix)
	}
	return strings.Join(words, " ")
}

// formatBraces returns a word that bash expands to the numbers.
func formatBraces(numbers []string) string {
	var parts []string
	for len(numbers) > 0 {
		part, count := formatSequence(numbers)
		parts, numbers = append(parts, part), numbers[count:]
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// formatSequence returns a word that bash expands to the first count of the numbers. Its sequences are decimal.
func formatSequence(numbers []string) (word string, count int) {
	const minLength = 4
	first, _ := strconv.Atoi(numbers[0]) // After an error, the loop ends at once.
	step := 1
	if len(numbers) > 1 {
		second, _ := strconv.Atoi(numbers[1])
		step = second - first
	}
	for count < len(numbers) && numbers[count] == strconv.Itoa(first+count*step) {
		count++
	}
	switch {
	case count < minLength:
		return numbers[0], 1
	case step == 1:
		return fmt.Sprintf("{%d..%s}", first, numbers[count-1]), count
	}
	return fmt.Sprintf("{%d..%s..%d}", first, numbers[count-1], step), count
}

// AbbreviateCommand returns command for people, with patterns for bash in place of long lists of words that differ only
// in an address. The JSON has the whole lists, which any shell can run.
func AbbreviateCommand(command string) string {
	parts := strings.Split(command, "; ")
	for i, part := range parts {
		var short []string
		for words := strings.Split(part, " "); len(words) > 0; {
			patterns, count := abbreviateWords(words)
			short, words = append(short, patterns...), words[count:]
		}
		parts[i] = strings.Join(short, " ")
	}
	return strings.Join(parts, "; ")
}

// abbreviateWords returns what bash expands to the first count of the words.
func abbreviateWords(words []string) (patterns []string, count int) {
	prefix, _, suffix := cutAddress(words[0])
	var ips []netip.Addr
	for _, word := range words {
		before, ip, after := cutAddress(word)
		if !ip.IsValid() || before != prefix || after != suffix {
			break
		}
		ips = append(ips, ip)
	}
	if len(ips) <= MaxNamedAddresses || suffix == "," { // A list with commas is a part of a sentence.
		return words[:1], 1
	}
	for pattern := range strings.FieldsSeq(formatShellList(ips, suffix)) {
		patterns = append(patterns, prefix+pattern)
	}
	return patterns, len(ips)
}

// cutAddress returns the first address in word, and the text around it. ip is zero if there is none.
func cutAddress(word string) (before string, ip netip.Addr, after string) {
	span := addressOrTime.FindStringIndex(word)
	if span == nil {
		return word, ip, ""
	}
	ip, _ = netip.ParseAddr(word[span[0]:span[1]]) // A time of day leaves the zero Addr.
	return word[:span[0]], ip, word[span[1]:]
}

// RepeatCommand returns command, which names the first address, as a loop over all addresses.
func (g AddressGroup) RepeatCommand(command string) remedy.Command {
	spans := findAddress(command, g.IPs[0])
	if len(g.IPs) == 1 || len(spans) == 0 {
		return remedy.Command(command)
	}
	for _, span := range slices.Backward(spans) {
		command = command[:span[0]] + "$ip" + command[span[1]:]
	}
	return remedy.Commandf("for ip in %s; do %s; done", formatShellList(g.IPs, ""), command)
}
