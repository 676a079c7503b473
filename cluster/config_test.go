package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// newSmallestConfig returns the Config of a balancer with only the fields that have no default.
func newSmallestConfig() Config {
	const address = "10.0.0.1:7400"
	_, transport := raft.NewInmemTransport(address)
	return Config{
		Dir: datadir.Memory("web", "lb1"), Member: fsm.Member{Address: address, Instance: "101"},
		Transport:   func(raft.ServerAddressProvider) peernet.RaftTransport { return transport },
		FloatingIPs: []netip.Addr{testIP}, Claimer: heldClaimer{},
	}
}

func TestOpenNamesAMissingField(t *testing.T) {
	for field, spoil := range map[string]func(*Config){
		"Dir":             func(c *Config) { *c = Config{} },
		"Transport":       func(c *Config) { c.Transport = nil },
		"Member.Address":  func(c *Config) { c.Member.Address = "" },
		"Member.Role":     func(c *Config) { c.Member.Role = "master" },
		"Peers":           func(c *Config) { c.Seeds = []string{"10.0.0.2:7400"} },
		"Outside.Network": func(c *Config) { c.Outside = &outside.Options{Settings: outside.Settings{Enabled: true}} },
	} {
		cfg := newSmallestConfig()
		spoil(&cfg)
		if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "Config."+field+" ") {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

// heldClaimer always finds the address at this node.
type heldClaimer struct{}

func (heldClaimer) Ensure(context.Context, assigner.Request) (assigner.Outcome, error) {
	return assigner.Outcome{Instance: "101", Confirmed: time.Now()}, nil
}

func (heldClaimer) Holder(context.Context, netip.Addr) (assigner.Holding, error) {
	return assigner.Holding{Instance: "101"}, nil
}

func (heldClaimer) SelfTest(context.Context, ...netip.Addr) error { return nil }

func (heldClaimer) Hint(context.Context) ([]netip.Addr, error) { return nil, errors.ErrUnsupported }

func (heldClaimer) Release(context.Context, uint64, ...netip.Addr) error { return nil }

// countingClaimer counts how often the cloud is asked for the holder.
type countingClaimer struct {
	heldClaimer
	calls *atomic.Int32
}

func (c countingClaimer) Ensure(ctx context.Context, r assigner.Request) (assigner.Outcome, error) {
	c.calls.Add(1)
	return c.heldClaimer.Ensure(ctx, r)
}

func (c countingClaimer) Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error) {
	c.calls.Add(1)
	return c.heldClaimer.Holder(ctx, ip)
}

// runAlone runs a node until the test ends. Call it in a synctest bubble.
func runAlone(t *testing.T, cfg Config) *Node {
	t.Helper()
	began := time.Now()
	cfg.Boottime = func() time.Duration { return time.Since(began) }
	node, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- node.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	node.SetHealth(nil, false, 0)
	return node
}

func TestSmallestConfigHoldsTheAddress(t *testing.T) {
	testutil.SlowWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		cfg, calls := newSmallestConfig(), new(atomic.Int32)
		cfg.Claimer = countingClaimer{calls: calls}
		node := runAlone(t, cfg)
		if err := node.Members.Join(t.Context(), "10.0.0.2:7400", false, func(string) {}); err == nil || !strings.Contains(err.Error(), "Config.Peers") {
			t.Errorf("a join without Peers: %v", err)
		}
		if err := node.Members.Init(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if m, _ := node.Status().Member("lb1"); m.State != view.StateMaster {
			t.Errorf("lb1 is %+v", m)
		}
		if n := calls.Load(); n < 8 || n > 20 {
			t.Errorf("the cloud was asked %d times in five minutes, want about twice a minute", n)
		}
	})
}

func TestConfigWithoutAddressesOnlyElects(t *testing.T) {
	for role, want := range map[fsm.Role]fsm.Role{"": fsm.RoleWitness, fsm.RoleBalancer: fsm.RoleBalancer} {
		synctest.Test(t, func(t *testing.T) {
			cfg, log := newSmallestConfig(), new(testutil.Buffer)
			cfg.Claimer, cfg.FloatingIPs, cfg.Member.Instance = nil, nil, ""
			cfg.Member.Role = role
			cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: log})
			node := runAlone(t, cfg)
			if err := node.Members.Init(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			s := node.Status()
			if s.Raft.Leader != "lb1" || s.Members[0].Role != want || !strings.Contains(log.String(), "Claimer") {
				t.Errorf("the status is %+v, and the log:\n%s", s, log)
			}
		})
	}
}

func TestBalancerWithAMissingFieldElectsAndWarns(t *testing.T) {
	for field, omit := range map[string]func(*Config){
		"":                func(*Config) {},
		"Member.Instance": func(c *Config) { c.Member.Instance = "" },
		"Claimer":         func(c *Config) { c.Claimer = nil },
		"FloatingIPs":     func(c *Config) { c.FloatingIPs = nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, log := newSmallestConfig(), new(testutil.Buffer)
			cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn})
			omit(&cfg)
			node := runAlone(t, cfg)
			if err := node.Members.Init(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if s := node.Status(); s.Raft.Leader != "lb1" {
				t.Errorf("without %s, the status is %+v", field, s)
			}
			var named []string
			for _, match := range regexp.MustCompile(`Config\.(\S+)`).FindAllStringSubmatch(log.String(), -1) {
				named = append(named, match[1])
			}
			if strings.Join(named, " ") != field {
				t.Errorf("without %q, the warnings name %q:\n%s", field, named, log)
			}
		})
	}
}

func TestBalancersWithoutInstanceFailOver(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, prepare := range map[string]func(*world){
		"cloud":  func(*world) {},
		"layer2": func(w *world) { w.local, w.segment = true, newSegment(w) },
	} {
		t.Run(name, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				prepare(w)
				wantMove := func(want string, cause func()) {
					t.Helper()
					earlierWrites := len(w.cloud.writes())
					cause()
					time.Sleep(40 * time.Second) // That includes a verification.
					holder := w.cloud.holder()
					if w.segment != nil {
						holder = w.segment.server(testIP)
					}
					if holder != want {
						t.Fatalf("%q has the address, want %s: %+v", holder, want, w.cloud.writes())
					}
					for _, write := range w.cloud.writes()[earlierWrites:] {
						if write.to != want {
							t.Errorf("on its way to %s, the address was pointed at %s", want, write.to)
						}
					}
				}
				for i, priority := range []int{150, 100, 50} {
					w.addNode(fmt.Sprint("lb", i+1), priority, func(n *testNode) { n.omitsInstance = true })
				}
				wantMove("lb1", func() { w.formCluster("lb1", "lb2", "lb3") })
				wantMove("lb2", w.nodes["lb1"].failHAProxyCheck)
				wantMove("lb1", w.nodes["lb1"].passHAProxyCheck)
				wantMove("lb2", w.nodes["lb1"].killDaemon)
			})
		})
	}
}
