// Package survey completes a node's own view with what the leader, the other members and the cloud say. The result is
// what `buoy status`, the page and the alerts show.
//
// A follower passes on the status of its leader. A node without a leader asks the other members for their own views,
// and the cloud for the holders of the addresses. The daemon and the simulated machines of test/walk both use this
// package, each with its own network.
package survey
