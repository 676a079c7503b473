// Package assigner moves a floating IP to an instance and verifies that it has arrived.
//
// A [Provider] wraps one technology. It tells which instance this node is and which instance holds the address, makes a
// claim, and tells whether the claim is still in progress. The [Claimer] runs the procedure that all providers share:
//
//	verify    read the holder: if the address is here and not locked, there is nothing to do
//	prepare   wait until a claim is allowed, before any right to write is taken
//	claim     take the right to write (Fence) and make one request, without a retry
//	follow    wait until the cloud has completed the action
//	verify    read the holder again, for 30 s while the cloud still names a former holder; anything but "here and not
//	          locked" is then an error
//
// Only the holder of the address counts, never the status of an action or the answer to the claim: clouds lose answers,
// use undocumented statuses, and have no compare-and-set. So after a claim without an answer the holder is verified
// before the next request. An address is never unassigned: it would be unreachable for a moment, and a late unassign
// would undo the next holder's claim.
//
// While the cloud keeps declining a claim, or the address stays locked, [Request.Sparing] leaves out most reads.
//
// The package does not decide when to claim, and does not retry. Its caller requests an address, passes a [Fence] that
// guards the write, and uses the [Error] of one attempt to schedule the next.
//
// The package's Example (example_test.go) implements a Provider for an invented cloud in a few lines, and moves an address with
// it. The Example of package digitalocean runs a real provider against a local fake. Every provider must pass the tests in
// assignertest.
//
// To add a cloud, write its package here, with cloudhttp if it has an HTTP API. Then describe the cloud in clouds.All, and
// add its New to wiring.Clouds. All other packages read that table, or ask whether the provider has one of the optional
// interfaces in provider.go. A machine's ID may be a number or a text. A cloud either has a token file, or its provider signs its
// requests itself, as package aws does. cmd/buoy/newcloud_test.go and newcloud_signed_test.go add an invented cloud of each kind.
package assigner
