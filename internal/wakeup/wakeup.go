// Package wakeup wakes a goroutine that waits on a channel.
package wakeup

// Send puts a signal into c, a channel with room for one, unless a signal is pending already. It never blocks.
func Send(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
