// Package proxies turns HAProxy's table of frontends, backends and servers (`show stat`) into facts about what clients get.
//
// DESIGN.md has the rules. The package only computes: it reads no clock and opens no socket. The caller repeats these steps:
//
//  1. [History.NextRequest] says which lines to request from HAProxy, and when.
//  2. [Parse] reads the answer.
//  3. [History.Update] compares the counters with the earlier ones.
//  4. [History.Service] returns the facts. It does not say what follows from them: package fsm does.
//
// If good answers have stopped, [History.WantsRequests] makes the caller send requests to HAProxy, as a client would.
//
// # Large configurations
//
// HAProxy needs about 10 µs for each line, so a table of 20,000 servers takes a fifth of a second. Therefore a request has two
// parts, each with its own interval. The overview has one line for each frontend and backend. The details have the servers of
// some backends: the backends that clients use are always included, and the others take turns. A small configuration is read
// completely once a second.
//
// In a large configuration, a few backends are read each second out of turn: those that clients have begun to miss, and those that
// are new in the demand. In a small one, a backend whose servers have begun to fail their checks is read five times a second.
//
// All balancers read the backends in use equally often, and a backend is broken only after that interval. So when the holder
// calls a backend broken, each standby has read that backend since the failure began.
package proxies
