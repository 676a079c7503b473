// Package healthcheck checks whether the local HAProxy can serve.
//
// A [Checker] runs one check and returns a [Result]. A [Monitor] runs the Checkers of its [Spec] list at their intervals,
// counts the results by the rules of keepalived's vrrp_script (consecutive rise and fall), and returns a [Status] for
// each: whether it passes, whether it makes the node ineligible, and what it adds to the priority. The package does not
// decide what follows from that. The Example of [Monitor] (example_test.go) runs a custom Checker, and prints each change of its
// status.
//
// # Hard and soft failures
//
// After a [HardFailure] (gone, hung, not listening, stopping) this node cannot serve. With a [SoftFailure] it serves, but
// something is wrong: no usable backend, a limit that is reached, no free slot on the statistics socket. Backends and load are
// shared by all load balancers. If a soft failure made a node ineligible, all nodes would become ineligible together, and
// no node would hold the address. A soft failure is reported after [SoftDelay], and may then change the priority.
//
// # Backends
//
// Whether HAProxy lives and what it serves are checked separately. The table of backends has its own timeout and interval, so
// that a large table never looks like a hang. Package proxies turns the table into facts, and the kernel says which of the
// clients' ports are open. Both go into [Status.Service].
//
// # Kinds
//
//   - [HAProxy]: the end of the process as an event (pidfd), `show info` on the statistics socket, and
//     the monitor-uri of the real frontend. It follows reloads in every start mode. If the socket is missing, forbidden or
//     refuses connections, HAProxy serves as long as its process lives and listens. It hangs after Fall timeouts,
//     unless it uses processor time, or only the connection to the monitor URL is lost or refused for a moment.
//   - [Process]: a process with a given name, or from a PID file, exists (pidfd).
//   - [HTTP], [TCP]: a request is answered, a connection is accepted.
//   - [Command]: the exit status of a program, by keepalived's rules.
//
// After a first failure the next run follows at once, not at the interval, so that a Fall of 2 costs no time. Only
// [Command] waits, as keepalived does.
//
// # Before the first result
//
// A check fails until its first result. One [Healthy] result is then enough, whatever Rise is, so that a restarted daemon
// is eligible again at once; with InitFail it takes Rise results. That is keepalived's initial counter (rise-1, or 0 with
// init_fail; vrrp_scheduler.c, v2.4.3).
//
// The first failure also counts at once, whatever Fall is. Only timeouts of [HAProxy] differ: the status stays unknown
// until Fall timeouts in a row, or any other result. Meanwhile a holder keeps its addresses for its restart_grace at
// most. A reload that changes the check begins the count again. The other kinds do not wait, because a node is not
// eligible while any status is unknown, and their Fall runs may take long.
//
// Checks can be replaced while they run: see [Monitor.Replace].
//
// # Limits
//
// Check the address that HAProxy binds, not the floating IP: a node that does not hold that IP cannot reach itself
// through it. Configure a monitor URL: without it the haproxy kind cannot tell a statistics socket whose ten slots are in
// use from a hung process, and does not notice a disabled frontend. A timeout of the haproxy kind under 100 ms leaves no
// time to query a stopping process again, so that reloads would count as failures.
package healthcheck
