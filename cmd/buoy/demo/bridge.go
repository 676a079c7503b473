package demo

import "github.com/buoy-lb/buoy/cmd/buoy/sandbox"

// describeSkippedBridge returns why the step with the bridge is skipped, and how to see it. The command has the whole path of
// binary, because sudo has a PATH of its own.
func describeSkippedBridge(no *sandbox.NoBridgeError, isRoot bool, binary string) string {
	switch {
	case !no.LacksCapabilities():
		return "not on this machine: " + no.Reason
	case isRoot:
		return "skipped: the bridge needs CAP_BPF and CAP_NET_ADMIN, which root lacks here, as in most containers. " +
			"To see it, run the demo as root outside of a container"
	default:
		return "skipped: the bridge needs root. To see it, run: sudo " + quotePath(binary) + " demo"
	}
}
