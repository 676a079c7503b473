package notify

import (
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
)

func TestMovesOfManyAddressesPushOutNoOtherAlert(t *testing.T) {
	d := newDestination(urlTarget{target: relay{}}, hclog.NewNullLogger())
	cause := message{Kind: string(fsm.EventUnreachable), At: time.Unix(0, 0)}
	d.enqueueMessage(cause)
	for i := range 256 {
		d.enqueueMessage(message{Kind: string(fsm.EventMoved), Subject: strconv.Itoa(i), At: time.Unix(1, 0)})
	}
	if len(d.waiting) != maxAlerts || d.waiting[0] != cause {
		t.Errorf("%d alerts wait, and the first is %+v", len(d.waiting), d.waiting[0])
	}
}
