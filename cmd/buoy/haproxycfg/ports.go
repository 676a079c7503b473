package haproxycfg

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/limits"
)

// maxShownRanges is how many ports, or ranges of ports, a message names.
const maxShownRanges = 20

// walkPorts returns each port of the binds once, in the order of the binds.
func walkPorts(binds iter.Seq[bind]) iter.Seq[uint16] {
	return func(yield func(uint16) bool) {
		var seen [math.MaxUint16 + 1]bool
		for b := range binds {
			for port := max(b.firstPort, 1); port <= min(b.lastPort, math.MaxUint16); port++ {
				if !seen[port] && !yield(uint16(port)) {
					return
				}
				seen[port] = true
			}
		}
	}
}

// listPorts returns the first limits.MaxPorts ports of the binds, and the other ports. Both lists are sorted.
func listPorts(sites []bind) (kept, omitted []uint16) {
	for port := range walkPorts(slices.Values(sites)) {
		if len(kept) < limits.MaxPorts {
			kept = append(kept, port)
		} else {
			omitted = append(omitted, port)
		}
	}
	slices.Sort(kept)
	slices.Sort(omitted)
	return kept, omitted
}

// DescribeOmittedPorts returns a clause that names the sorted ports for which buoy.yaml has no room, or "" if there are none.
func DescribeOmittedPorts(omitted []uint16) string {
	if len(omitted) == 0 {
		return ""
	}
	return fmt.Sprintf("`ports` takes at most %d ports, so buoy leaves out %s", limits.MaxPorts, formatPortRanges(omitted))
}

// FormatPorts returns ports separated by commas, as in buoy.yaml.
func FormatPorts(ports []uint16) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ports), " ", ", "), "[]")
}

// DescribePorts returns ports in words, such as "port 80" or "the ports 80, 443 and 8080". beforeLast is " and " or ", ".
func DescribePorts(ports []uint16, beforeLast string) string {
	last := len(ports) - 1
	if last < 1 {
		return "port " + FormatPorts(ports)
	}
	return "the ports " + FormatPorts(ports[:last]) + beforeLast + FormatPorts(ports[last:])
}

// formatPortRanges returns sorted ports as a list such as "443, 8000-8100". It counts the rest of a long list.
func formatPortRanges(ports []uint16) string {
	var ranges []string
	for len(ports) > 0 && len(ranges) < maxShownRanges {
		n := 1
		for n < len(ports) && ports[n] == ports[n-1]+1 {
			n++
		}
		text := fmt.Sprint(ports[0])
		if n > 1 {
			text += fmt.Sprintf("-%d", ports[n-1])
		}
		ranges, ports = append(ranges, text), ports[n:]
	}
	if len(ports) > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(ranges, ", "), len(ports))
	}
	return strings.Join(ranges, ", ")
}
