package outside

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

var ownOfLB2, ownOfLB3 = netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")

// replacedWatcher returns the Watcher of lb3 in a cloud such as AWS. lb1 has the floating IP.
func replacedWatcher(read func(context.Context) (netip.Addr, error)) *Watcher {
	w := kernelWatcher(&fakeKernel{}, Options{ReadPublicAddress: read}, floatingIP, "lb1")
	w.cluster.Self = "lb3"
	for id, public := range map[string]netip.Addr{"lb1": floatingIP, "lb2": ownOfLB2} {
		facts := &fsm.Outside{Public: []netip.Addr{public}, Ports: []uint16{443}, PublicReplaced: true}
		w.state.Reports[id] = fsm.Report{Health: fsm.HealthOK, Outside: facts}
	}
	return w
}

func describeTargets(w *Watcher, now time.Time) string {
	var targets []string
	for _, t := range w.findTargets(now) {
		targets = append(targets, fmt.Sprintf("%s of %s", t.kind, t.process.member))
	}
	return strings.Join(targets, ", ")
}

const allTargets = "floating_ip of lb1, public_address of lb1, public_address of lb2"

// TestLogEndsTheProbesOfAReleasedAddress: the reports stay as they were, because lb2 may be dead by now.
func TestLogEndsTheProbesOfAReleasedAddress(t *testing.T) {
	for name, c := range map[string]struct {
		holder string
		order  fsm.Order
		want   string
	}{
		"at rest":           {"lb1", fsm.Order{}, allTargets},
		"an open order":     {"lb1", fsm.Order{To: "lb2"}, "floating_ip of lb1, public_address of lb1"},
		"an accepted order": {"lb1", fsm.Order{To: "lb2", Accepted: time.Now()}, ""},
		"moved":             {"lb2", fsm.Order{}, "floating_ip of lb2"},
	} {
		w := replacedWatcher(func(context.Context) (netip.Addr, error) { return ownOfLB3, nil })
		w.updateReading(t.Context(), nil)
		w.state.Claims[floatingIP] = fsm.Holding{Holder: c.holder}
		w.state.Orders = map[netip.Addr]fsm.Order{floatingIP: c.order}
		if got := describeTargets(w, time.Now()); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMachineProbesOnlyFromASettledAddress(t *testing.T) {
	var (
		addr       netip.Addr
		err        error
		lastAnswer *publicAddressReading
	)
	w := replacedWatcher(func(context.Context) (netip.Addr, error) { return addr, err })
	for _, step := range []struct {
		name  string
		addr  netip.Addr
		err   error
		later time.Duration
		want  string
	}{
		{"the first answer", ownOfLB3, nil, 0, allTargets},
		{"no answer", ownOfLB3, errors.New("timeout"), 0, ""},
		{"the same answer again", ownOfLB3, nil, 0, allTargets},
		{"no address", netip.Addr{}, nil, time.Hour, ""},
		{"a floating IP that the log gives to lb1", floatingIP, nil, time.Hour, ""},
		{"a new address", ownOfLB3.Next(), nil, 0, ""},
		{"the new address has settled", ownOfLB3.Next(), nil, fsm.RouteSettleTime, allTargets},
	} {
		addr, err = step.addr, step.err
		lastAnswer = w.updateReading(t.Context(), lastAnswer)
		if got := describeTargets(w, time.Now().Add(step.later)); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
