// Package wire provides the lab's network. Hosts are network namespaces, connected by a user-space Ethernet switch that can cut,
// delay, drop or duplicate frames between any two hosts, separately for each direction. It needs root, but neither `tc netem` nor
// a kernel bridge.
//
// The tests in wire_test.go check that each impairment works; add new ones there. Run one as root:
//
//	BUOY_TESTS=gate go test ./test/lab/wire -run TestCutIsOneWay
//
// Without impairments, a frame costs two system calls and is not queued. Each direction has its own random generator, seeded from
// the switch's seed and the two host names, so its n-th frame is treated alike in every run. A delayed frame never arrives early;
// on two busy processors, the median was 0.2 ms late.
//
// Three things deliberately differ from a real network. Frames are never reordered, even with jitter. Switch.Introduce makes ARP
// entries permanent, so that no ARP timeout delays recovery from a cut. And the interfaces have no IPv6, whose neighbour
// discovery would consume random numbers.
package wire
