// Package public tests whether buoy moves the address when clients cannot reach the holder, and only then. A [Play] is either a
// fault on the client path, or a control that must cause no move. Each play builds its own small lab network, so several can run
// at once.
//
// Run one as root with `make -C test lab ARGS='outside cable'`. Add one to a list that [Plays] returns.
package public
