package notify

import (
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
)

// enqueueMoves queues a move of all addresses.
func enqueueMoves(d *destination, addresses int) {
	for i := range addresses {
		d.enqueueMessage(message{Kind: string(fsm.EventMoved), Subject: strconv.Itoa(i), At: time.Unix(1, 0)}, addresses)
	}
}

func TestMovesOfManyAddressesDisplaceNoOtherAlert(t *testing.T) {
	const addresses = 256
	d := newDestination(urlTarget{target: relay{}}, hclog.NewNullLogger())
	fault := message{Kind: string(fsm.EventUnreachable), At: time.Unix(0, 0)}
	enqueueMoves(d, addresses)
	d.enqueueMessage(fault, addresses)
	if len(d.waiting) != addresses+1 {
		t.Errorf("%d alerts wait after one move, want all", len(d.waiting))
	}
	enqueueMoves(d, addresses)
	if next, _ := d.peekMessage(); next != fault || len(d.waiting) >= 2*addresses {
		t.Errorf("%d alerts wait after two moves, and the next is %+v; want the fault", len(d.waiting), next)
	}
}
