package test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EKills ends a daemon with kill -9 at a random instant of a change of the members, and orders the
// change again, as an operator would, until it has happened. What a command has acknowledged must be
// so for good, there must be one cluster, and it must serve. BUOY_KILLS says how many times,
// BUOY_SEED repeats the choices.
func TestE2EKills(t *testing.T) {
	testutil.Slow(t)
	count, seed := setting(t, "BUOY_KILLS", 5), setting(t, "BUOY_SEED", 1)
	t.Logf("BUOY_KILLS=%d BUOY_SEED=%d", count, seed)
	chance := rand.New(rand.NewPCG(uint64(seed), 0))
	for first := 0; first < count; first += killsALife {
		t.Run(fmt.Sprintf("cluster %d", first/killsALife+1), func(t *testing.T) {
			k := &kills{story: newStory(t, []int{150, 130, 110, 90}, true), chance: chance}
			k.live(min(killsALife, count-first))
		})
	}
}

// killsALife is how many kills a cluster suffers, from its beginning.
const killsALife = 8

func setting(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// kills is a story whose members change.
type kills struct {
	*story
	chance *rand.Rand
	// members are who belongs to the cluster by all that was acknowledged, sorted.
	members []string
}

// order is what an operator does until it succeeds, the daemons that take part in it, of which one
// dies, and who are members afterwards.
type order struct {
	give    func(ctx context.Context) error
	victims []string
	members []string
}

// change is a kind of change of the members.
type change struct {
	name string
	// within is a little longer than it usually takes.
	within   time.Duration
	possible func(k *kills) bool
	prepare  func(k *kills, ctx context.Context) (order, error)
}

var changes = []change{
	{"init", 400 * time.Millisecond, begins, (*kills).init},
	{"form by configuration", 2500 * time.Millisecond, begins, (*kills).form},
	{"join", 400 * time.Millisecond, func(k *kills) bool { return len(k.members) > 0 && len(k.members) < 4 }, (*kills).join},
	{"leave", 250 * time.Millisecond, func(k *kills) bool { return len(k.members) > 1 }, (*kills).leave},
	{"remove", 100 * time.Millisecond, func(k *kills) bool { return len(k.members) > 2 }, (*kills).remove},
	{"replace", 500 * time.Millisecond, func(k *kills) bool { return len(k.members) > 2 }, (*kills).replace},
	{"address change", 1500 * time.Millisecond, func(k *kills) bool { return len(k.members) > 1 }, (*kills).readdress},
}

// begins is for what makes a cluster.
func begins(k *kills) bool { return len(k.members) == 0 }

// live goes through the life of a cluster with so many kills.
func (k *kills) live(count int) {
	for _, n := range k.w.Nodes() {
		k.must(n.StartHAProxy(k.Context()))
	}
	for range count {
		possible := slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return !c.possible(k) })
		c := possible[k.chance.IntN(len(possible))]
		ctx, cancel := context.WithTimeout(k.Context(), 4*stepTimeout)
		err := k.survives(ctx, c)
		cancel()
		if err != nil {
			k.Fatalf("%s: %v", c.name, err)
		}
	}
	k.must(k.gather(k.Context()))
	checkWritesAndLogs(k.T, k.w)
}

// survives carries c out while somebody dies, and waits until all is well again.
func (k *kills) survives(ctx context.Context, c change) error {
	o, err := c.prepare(k, ctx)
	if err != nil {
		return fmt.Errorf("prepare: %w", err)
	}
	began := time.Now()
	acknowledged, err := k.interrupt(ctx, c, o)
	if err == nil && !acknowledged {
		err = sandboxtest.Poll(ctx, "the change, ordered again", o.give)
	}
	if err != nil {
		return err
	}
	k.members = o.members
	if err := k.pairUp(nil); err != nil { // from the next start on, an operator decides
		return err
	}
	for _, n := range k.w.Nodes() { // also those who have slept through their removal
		if err := n.StartDaemon(ctx); err != nil {
			return err
		}
	}
	err = sandboxtest.Poll(ctx, "one cluster that serves", k.united)
	k.Logf("  all is well after %v", time.Since(began).Round(time.Millisecond))
	return err
}

// interrupt gives the order once and has one of the victims die meanwhile, or a moment later, and
// come back.
func (k *kills) interrupt(ctx context.Context, c change, o order) (acknowledged bool, err error) {
	victim := k.w.Node(k.any(o.victims))
	after := time.Duration(k.chance.Int64N(int64(c.within)))
	done := make(chan error, 1)
	go func() { done <- o.give(ctx) }()
	<-time.After(after)
	victim.KillDaemon()
	err = victim.StartDaemon(ctx)
	first := <-done
	k.Logf("%s, so that the members are %v; %s killed after %v: %v", c.name, o.members, victim.Name, after, first)
	return first == nil, err
}

func (k *kills) any(names []string) string { return names[k.chance.IntN(len(names))] }

// without and with are the members after a change.
func (k *kills) without(name string) []string {
	return slices.DeleteFunc(slices.Clone(k.members), func(m string) bool { return m == name })
}

func (k *kills) with(name string) []string {
	return slices.Sorted(slices.Values(append(k.without(name), name)))
}

// leader is who leads, by its own word.
func (k *kills) leader(ctx context.Context) string {
	for _, name := range k.members {
		if s, err := k.w.Node(name).Status(ctx); err == nil && s.Raft.Leader == name {
			return name
		}
	}
	return k.members[0]
}

// united says what is missing to one cluster of all members and nobody else, which serves.
func (k *kills) united(ctx context.Context) error {
	holder := k.w.Holder()
	if !slices.Contains(k.members, holder) {
		return fmt.Errorf("the address is on %q", holder)
	}
	for _, name := range k.members {
		s, err := k.w.Node(name).Status(ctx)
		if err != nil {
			return err
		}
		var listed []string
		for _, m := range s.Members {
			if m.Voter {
				listed = append(listed, m.ID)
			}
		}
		slices.Sort(listed)
		if s.Raft.Leader != holder || len(s.Members) != s.Raft.Voters || !slices.Equal(listed, k.members) {
			return fmt.Errorf("%s is led by %q and counts %v of %d, %d voters; want %s and %v",
				name, s.Raft.Leader, listed, len(s.Members), s.Raft.Voters, holder, k.members)
		}
	}
	return k.served(ctx)
}

// served asks for a page.
func (k *kills) served(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.w.URL, nil)
	if err != nil {
		return err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("answered %s: %w", resp.Status, err)
	}
	return nil
}

// gather has everybody join who is no member, also those who have slept through their removal.
func (k *kills) gather(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*stepTimeout)
	defer cancel()
	for _, n := range k.w.Nodes() {
		if slices.Contains(k.members, n.Name) {
			continue
		}
		if err := sandboxtest.Poll(ctx, n.Name+" to join", k.command(n.Name, "", "join", k.w.Node(k.members[0]).Address)); err != nil {
			return err
		}
		k.members = k.with(n.Name)
	}
	return sandboxtest.Poll(ctx, "one cluster of all", k.united)
}
