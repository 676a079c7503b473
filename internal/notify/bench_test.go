package notify

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// BenchmarkFaultOfAllAddresses measures what the alerts do when the clients of all addresses get errors: the events,
// the look at the verdict, and the message.
func BenchmarkFaultOfAllAddresses(b *testing.B) {
	for _, count := range []int{25, 250} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			status := sampleStatus("digitalocean", "healthy")
			ip := status.Addresses[0]
			status.Addresses = nil
			for i := range count {
				ip.IP = netip.AddrFrom4([4]byte{203, 0, 113, byte(i + 1)})
				status.Addresses = append(status.Addresses, ip)
				status.Warn(view.NewFinding(view.NoServer, "all servers are down").About("lb1").At(ip.IP))
			}
			for b.Loop() {
				queue, now := newAlertQueue(), time.Now()
				for _, ip := range status.Addresses {
					event := fsm.Event{Kind: fsm.EventClientsGetErrors, Subject: ip.IP.String(), Phase: fsm.PhaseBegan}
					queue.recordEvent(event, now)
				}
				var watch outageWatch
				watch.recordVerdict(now, status.Diagnosis)
				watch.prepareStep(now, status.Diagnosis)
				due := queue.takeDueAlerts(now.Add(settleTime), newLook(status.Diagnosis))
				if len(due) != 1 || len(testIdentity.newMessage(due[0]).Addresses) != count {
					b.Fatalf("%d alerts", len(due))
				}
			}
		})
	}
}
