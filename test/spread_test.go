package test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// spread gives the cluster a second address, and has the balancers share the two.
func (s *story) spread() {
	s.Helper()
	s.must(s.w.Cloud.AddReservedIP(second, "nyc3", 0))
	for _, n := range s.w.Nodes() {
		text, err := os.ReadFile(n.ConfigFile())
		s.must(err)
		one := fmt.Sprintf("floating_ips: [%s]", sandbox.Address)
		both := fmt.Sprintf("floating_ips: [%s, %s]\nspread: true", sandbox.Address, second)
		s.must(os.WriteFile(n.ConfigFile(), []byte(strings.Replace(string(text), one, both, 1)), 0o600))
	}
}

// shared does something and expects the first address to come to one and the second to other, by the cloud's
// record, by the status, and by what the two say of themselves.
func (s *story) shared(name string, do func(context.Context, *story) error, one, other string) {
	s.Helper()
	s.step(name, 2*stepTimeout, func(ctx context.Context, s *story) error {
		if err := do(ctx, s); err != nil {
			return err
		}
		if _, err := s.w.Cloud.WaitHolder(ctx, second, s.w.Node(other).Droplet); err != nil {
			return fmt.Errorf("%s is not on %s: %w", second, other, err)
		}
		return sandboxtest.Poll(ctx, other+" to know", func(ctx context.Context) error {
			status, err := s.w.Node(other).Status(ctx)
			if err != nil {
				return err
			}
			m, _ := status.Member(other)
			if a := status.Addresses; len(a) != 2 || a[0].Holder != one || a[1].Holder != other || m.State != view.StateMaster {
				return fmt.Errorf("%s is %s: %+v", other, m.State, a)
			}
			return nil
		})
	}, one)
}

// TestE2ESpread: two addresses, three balancers of different rank. Whichever fails, one that has none takes over,
// and nobody has two while another has none.
func TestE2ESpread(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newStory(t, []int{110, 105, 100}, true)
	s.spread()
	s.shared("form a cluster", formCluster, "lb1", "lb2")
	s.shared("kill HAProxy on lb1", killHAProxy("lb1"), "lb3", "lb2")
	s.shared("start it again", startHAProxy("lb1"), "lb1", "lb2")
	s.shared("kill HAProxy on lb2", killHAProxy("lb2"), "lb1", "lb3")
	s.shared("start it again", startHAProxy("lb2"), "lb1", "lb2")
	writes := len(s.w.Cloud.Writes(time.Time{}))
	s.shared("kill HAProxy on lb3, which has none", killHAProxy("lb3"), "lb1", "lb2")
	s.shared("start it again", startHAProxy("lb3"), "lb1", "lb2")
	if now := len(s.w.Cloud.Writes(time.Time{})); now != writes {
		t.Errorf("%d writes for a balancer that had no address", now-writes)
	}
	s.shared("lose the machine of lb2", func(ctx context.Context, s *story) error {
		s.w.Node("lb2").HAProxy.Kill()
		s.w.Node("lb2").KillDaemon()
		return nil
	}, "lb1", "lb3")
	s.shared("lb2 comes back, and has failed twice lately", func(ctx context.Context, s *story) error {
		if err := s.w.Node("lb2").StartHAProxy(ctx); err != nil {
			return err
		}
		return s.w.Node("lb2").StartDaemon(ctx)
	}, "lb1", "lb3")
	s.shared("transfer one address", func(ctx context.Context, s *story) error {
		return sandboxtest.Poll(ctx, "the leader to know that lb2 is back", func(ctx context.Context) error {
			out, err := s.w.Node("lb1").Buoy(ctx, "transfer", "lb2", "--ip", second.String())
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	}, "lb1", "lb2")
	out, err := s.w.Node("lb1").Buoy(t.Context(), "transfer", "lb3")
	if err == nil || !strings.Contains(out+err.Error(), "name the one to move with --ip") {
		t.Errorf("a transfer without --ip: %v, %s", err, out)
	}
}

// TestE2ETransferOfOneAddress: a transfer of one of two addresses moves that one alone, and the other stays where it is
// afterwards, although spread would place it elsewhere.
func TestE2ETransferOfOneAddress(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newStory(t, []int{110, 105, 100}, true)
	s.spread()
	s.shared("form a cluster", formCluster, "lb1", "lb2")
	began := time.Now()
	s.shared("transfer the first address", func(ctx context.Context, s *story) error {
		_, err := s.w.Node("lb1").Buoy(ctx, "transfer", "lb3", "--ip", sandbox.Address.String())
		return err
	}, "lb3", "lb2")
	s.shared("let the leader check both again", func(ctx context.Context, s *story) error {
		return sandboxtest.Poll(ctx, "the next check", func(ctx context.Context) error {
			status, err := s.w.Node("lb1").Status(ctx)
			for _, a := range status.Addresses {
				if a.VerifiedAt == nil || a.VerifiedAt.Before(began.Add(2*sandbox.VerifyInterval)) {
					return fmt.Errorf("%s: %v", a.IP, a.VerifiedAt)
				}
			}
			return err
		})
	}, "lb3", "lb2")
	if writes := s.w.Cloud.Writes(began); len(writes) != 1 {
		t.Errorf("writes to the cloud: %+v; want one", writes)
	}
}
