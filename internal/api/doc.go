// Package api implements buoy's HTTP servers and clients: for other members, for the command line, and for people.
//
// There are three handlers, each on a listener of its own:
//
//	PeerHandler    other members, over the mutually authenticated TLS port; no request is forwarded to
//	               a third node, so requests cannot loop
//	LocalHandler   the command line, over the unix socket, which its mode protects
//	PublicHandler  load balancers, probes and people: read-only, no authentication
//
// Peers is the client of PeerHandler, and Local the client of LocalHandler. They return a handler's error with the same Go
// type: *fsm.NotLeaderError, *fsm.RefusedError, or an error that wraps context.DeadlineExceeded. Each call has a
// timeout of its own. The clients and Metrics are safe for concurrent use.
//
// Metrics has a handler for Prometheus, which shares the listener of PublicHandler.
//
// Readers share snapshots of the node's state, and the answers made of them. DESIGN.md says how old those may be.
//
// All handlers return the same JSON, view.Status. The package makes no decisions about the cluster.
package api
