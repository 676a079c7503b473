// Package bridge relays new connections to another balancer while HAProxy on this machine is down. It is a process of
// its own, `buoy bridge`, beside the daemon.
//
// A program in the kernel (program.go, instructions.go) runs where the kernel looks for the listening socket of a new
// connection. While the bridge is on, it chooses the relay's socket for connections to a floating IP's local address
// and a service port. There is no NAT, no firewall rule and no open port, and connections that exist are not affected.
// If this process ends in any way, the kernel removes the program.
//
//	detector.go   does HAProxy here serve? The daemon's checks, the listening sockets, whether it stands still
//	ports.go      which ports are relayed: those of buoy.yaml as it is now, and of HAProxy's sockets
//	checks.go     how often the daemon's checks run here
//	targets.go    the ports of other balancers: from the daemon's status, each probed after a change
//	results.go    when each port is probed (probe.go), and what the probe has shown
//	state.go      off, on or impossible: a pure function of the detector's result and the targets
//	bridge.go     the one goroutine that combines all this and switches the program
//	relay.go      copies between a client and a target
//
// The bridge knows nothing of leaders and holders. It may act on a suspicion: only the cloud sends packets for the
// floating IP, and one connection through another balancer does no harm.
//
// At AWS, clients arrive at the private address, where the other members also probe HAProxy and relay to it. The program
// knows the members and lets their packets pass, so no connection is relayed twice, and a closed port refuses them.
//
// At rest this process sleeps most of the time. The program in the kernel wakes it up for a client, after which the
// detector reads the listening sockets every 20 ms as long as more clients come, and then less and less often.
//
// New gives up all capabilities of the process.
package bridge
