package view

import (
	"slices"
	"strings"
)

// DemoCluster is the name of the cluster that `buoy demo` runs on loopback addresses.
const DemoCluster = "buoy-demo"

// isDemo reports whether s is a status of `buoy demo`. The name alone is not enough, because a real cluster may have it too.
func (s Status) isDemo() bool {
	own, _ := s.Own()
	return s.Cluster == DemoCluster && strings.HasPrefix(own.Address, "127.")
}

// adaptToDemo returns f, in the demo without a remedy that runs systemctl. The demo's processes are not services, so that
// command would act on the host's own HAProxy or buoy.
func (s Status) adaptToDemo(f Finding) Finding {
	runsSystemctl := func(command string) bool { return slices.Contains(strings.Fields(command), "systemctl") }
	if s.isDemo() && slices.ContainsFunc(f.Commands, runsSystemctl) {
		return f.WithRepair("").Advise("the demo restarts killed processes by itself")
	}
	return f
}
