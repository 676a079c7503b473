package view

import "strings"

// DemoCluster is the name of the cluster that `buoy demo` runs on loopback addresses.
const DemoCluster = "buoy-demo"

// isDemo reports whether s is a status of `buoy demo`. The name alone is not enough, because a real cluster may have it too.
func (s Status) isDemo() bool {
	own, _ := s.Own()
	return s.Cluster == DemoCluster && strings.HasPrefix(own.Address, "127.")
}

// adaptToDemo returns f, in the demo without the remedy for a killed HAProxy or daemon. The demo's processes are not services, so that
// remedy would act on the host's own HAProxy or buoy.
func (s Status) adaptToDemo(f Finding) Finding {
	if s.isDemo() && (f.Topic == TopicBalancer || f.Topic == TopicContact) {
		return f.WithRepair("").Advise("the demo restarts killed processes by itself")
	}
	return f
}
