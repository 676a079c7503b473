// Package probe is `buoy probe`: it measures what DigitalOcean and Hetzner do not document about moving a floating IP. It
// moves the address back and forth between two machines, and records when and where each change becomes visible.
//
// On a third machine, it also finds out what happens to connections that are open when the address moves (held.go). It tests
// whether the daemon's probes from outside work in this cloud (reachability.go).
//
// It sends its own requests instead of using package assigner, because it measures the API's raw answers: the status, the id
// in the body, and the headers. It never repeats a POST by itself, and leaves at least two seconds between two POSTs.
//
// At the end, the address is moved back to the machine where it was. Run returns an error if that fails.
package probe
