// Package cluster runs one node of a cluster that keeps floating IPs on healthy load balancers.
//
// # The easy way to learn who leads
//
// Most programs do not need this package. Run buoy's daemon, and ask it with `buoy leader` or over HTTP:
//
//	resp, err := http.Get("http://127.0.0.1:7401/leader") // 200 and the leader's name, or 503 without a leader
//
// The leader is usually the holder of the address, but not always. GET /master says whether this node is the holder.
//
// To run the daemon inside your own program, import cmd/buoy/config and cmd/buoy/daemon. Such a node forms a cluster with stock
// daemons, and the buoy command can control it. Of those two packages, only the names in this example stay compatible.
//
//	log := daemon.NewLogQueue(os.Stderr)
//	defer log.Close()
//	load := func() (*config.Config, error) { return config.Load("buoy.yaml") }
//	err := daemon.Run(ctx, load, version, log) // returns when ctx ends
//
// # What this package does
//
// The members agree on their state through hashicorp/raft. The leader calls placement.Decide to find out where each address
// belongs, and a Claimer to move it there. The package does not rank members, and knows neither HAProxy nor any cloud.
//
// ARCHITECTURE.md at the root of the repository follows one failover, and DESIGN.md beside this file has the details.
//
// # Names for other programs
//
// A program that embeds a node needs these names. They stay compatible with the previous release (see
// docs/upgrading.md), as do the other names that this comment and the Example functions of buoy's packages show:
//
//   - Here: [Open], [Config], [Timing], [Peers], [Claimer], [Guard], [Comparer], [Policy], [Node], the errors and the
//     constants.
//   - In datadir: Open, Memory, and the methods ServerID and Close of Dir. Recover rebuilds a cluster that has lost its majority.
//   - In peernet: the secrets, Identity, Listen, Port, Transport, ConnContext and PeerIDFromContext.
//   - In membership: Peers, and the methods Init, Join, Leave, SetRemoveAfter, Admit, IsMember, AllowsRaft and AllowsRequests of
//     Manager. Use the Manager in Node.Members.
//   - In outside, only if the node is to probe the client path or to be part of a pair: Options and the types of its fields,
//     OpenLinux, NewComparer and its options.
//
// All other names are exported only because buoy's own packages need them, and may change in any release. That
// includes the whole of election, events, replica and ticket, and the methods IsPair, Leaderless, MembersChanged,
// Placement and SetState of Node, which package membership calls.
//
// # What an embedder must supply
//
// [Open] returns an error that names a missing field, unless [Config] has a default for that field. For a field that only a
// balancer needs, it logs a warning instead. A typical node sets these:
//
//   - Cluster and Dir: the cluster's name, and the data directory from datadir.Open.
//   - Member.Address and, on a balancer, Member.Instance, which is the result of the provider's Self.
//   - Transport and Linked. With a peernet.Port, they are peernet.Transport(port.Raft(), logger) and port.HasStreamFrom.
//   - Peers: see the next section.
//   - On a balancer: FloatingIPs and Claimer, which is usually assigner.New(provider, logger). Set Local if the provider is an
//     assigner.Local, and MaxPerInstance if its cloud limits the addresses of a machine.
//   - With the provider layer2: Guard, if the node is to keep its addresses without a majority. Also have the provider
//     report each lapse to [Node.NoteLapse], or the node notices it later, and counts it as a drift.
//
// After Open, pass Node.Members.AllowsRaft to port.AllowRaft, and [Node.PeerGone] to port.OnLastStreamClosed. Start answering
// the other members, and call [Node.Run]. To form a cluster, call Members.Init on the first node and Members.Join on the
// others, or set Config.Seeds and Config.Expect. When Run has returned, close the port and the data directory.
//
// The node runs no health checks. Call [Node.SetHealth] with the first results, and again after each change. A balancer gets no
// address before the first call.
//
// # Requests between members
//
// Apart from Raft's own traffic, members send each other seven requests. buoy implements them in internal/api, which another
// module cannot import. So an embedder must write both sides: a [Peers] that sends each request to the node at the given address,
// and a server that calls the matching method of the receiving Node and returns its result.
//
//	method of Peers   the receiver calls   who may call
//	Probe             Contact              any authenticated node
//	Join              Members.Admit        any authenticated node, if Contact.ID is its own ID
//	IsMember          Members.IsMember     any authenticated node; pass the caller's ID
//	Forward           Receive              a member, if Report.Member is its own ID
//	Confirm           Confirm              a member
//	Holder            Holder               a member
//	Do                Do                   a member
//
// The server must enforce the last column, because the Node does not know who is calling. Members.AllowsRequests reports
// whether a caller counts as a member. A peernet.Port provides authenticated connections for HTTP: dial with port.DialAPI,
// serve on port.API with peernet.ConnContext, and get the caller's ID from peernet.PeerIDFromContext. The messages are types of
// package fsm, and can be sent as JSON.
//
// An implementation of Peers must also:
//
//   - be safe for concurrent use, and end each call with its context or at a timeout of its own. buoy allows about 2 s for most
//     calls, 20 s for Holder, 45 s for Join, and for Do as long as the kind of request may take;
//   - fail if the node at the address does not have the given id, unless id is empty;
//   - return the receiver's *fsm.NotLeaderError and *fsm.RefusedError with their types and fields, because the caller uses them
//     to find the leader, and to decide whether to try again;
//   - wrap syscall.ECONNREFUSED if nothing listens at the address. That is how a member tells a stopped daemon from a lost
//     machine.
//
// # What another module cannot do
//
// [Node.Status] returns a type of an internal package. Another module can read its fields, call its methods and encode
// it as JSON, but cannot name the type, for example in a function's signature. For the same reason it cannot write a
// function for Config.Warnings. Only the JSON of the status stays compatible.
//
// buoy's HTTP API is internal too. So the buoy command cannot control a node from [Open], and such a node cannot share a cluster
// with buoy's daemons, unless the embedder reimplements that API.
package cluster
