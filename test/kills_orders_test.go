package test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
)

// command is an order that is given with the program at the node called at. A refusal that says done
// tells the operator that there is nothing left to do.
func (k *kills) command(at, done string, args ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := k.w.Node(at).Buoy(ctx, args...)
		if err != nil && done != "" && strings.Contains(err.Error(), done) {
			return nil
		}
		return err
	}
}

func (k *kills) init(ctx context.Context) (order, error) {
	self := k.w.Nodes()[k.chance.IntN(4)].Name
	return order{k.command(self, "is already a member", "init"), []string{self}, []string{self}}, k.start(ctx, []string{self})
}

// form has three nodes find one another.
func (k *kills) form(ctx context.Context) (order, error) {
	names := []string{"lb1", "lb2", "lb3", "lb4"}
	left := k.chance.IntN(4)
	names = slices.Delete(names, left, left+1)
	o := order{func(ctx context.Context) error { return k.counted(ctx, names) }, names, slices.Clone(names)}
	if err := k.pairUp(names); err != nil {
		return o, err
	}
	started := slices.Clone(names)
	k.chance.Shuffle(3, func(i, j int) { started[i], started[j] = started[j], started[i] })
	return o, k.start(ctx, started)
}

// pairUp configures the nodes called names as one another's peers, and all others without any.
func (k *kills) pairUp(names []string) error {
	var errs error
	for _, n := range k.w.Nodes() {
		s := n.Settings
		s.Peers = nil
		for _, name := range names {
			if name != n.Name && slices.Contains(names, n.Name) {
				s.Peers = append(s.Peers, k.w.Node(name).Address)
			}
		}
		errs = errors.Join(errs, n.WriteConfig(s))
	}
	return errs
}

// counted says whether one of names counts all of them as voters.
func (k *kills) counted(ctx context.Context, names []string) error {
	s, err := k.w.Node(names[0]).Status(ctx)
	if err == nil && s.Raft.Voters != len(names) {
		err = fmt.Errorf("%d voters", s.Raft.Voters)
	}
	return err
}

// start starts the daemons of the nodes called names.
func (k *kills) start(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := k.w.Node(name).StartDaemon(ctx); err != nil {
			return err
		}
	}
	return nil
}

func wipe(n *sandbox.Node) error { return os.RemoveAll(filepath.Join(n.Dir, "data")) }

func (k *kills) join(ctx context.Context) (order, error) {
	outside := slices.DeleteFunc([]string{"lb1", "lb2", "lb3", "lb4"}, func(name string) bool { return slices.Contains(k.members, name) })
	self, leader := k.any(outside), k.leader(ctx)
	o := order{k.command(self, "", "join", k.w.Node(k.any(k.members)).Address), []string{self, leader}, k.with(self)}
	return o, k.w.Node(self).StartDaemon(ctx)
}

func (k *kills) leave(ctx context.Context) (order, error) {
	self := k.any(k.members)
	rest := k.without(self)
	return order{k.command(self, "is not a member of a cluster", "leave"), []string{self, k.leader(ctx), k.any(rest)}, rest}, nil
}

// remove is for one that does not come back, or does so when all is over.
func (k *kills) remove(ctx context.Context) (order, error) {
	lost := k.any(k.members)
	k.w.Node(lost).KillDaemon()
	rest := k.without(lost)
	at := k.any(rest)
	return order{k.command(at, "no member is called", "remove", lost), []string{at, k.any(rest)}, rest}, nil
}

// replace is for one that has lost its disk.
func (k *kills) replace(ctx context.Context) (order, error) {
	lost := k.any(k.members)
	n := k.w.Node(lost)
	n.KillDaemon()
	via := k.any(k.without(lost))
	o := order{k.command(lost, "", "join", "--replace", k.w.Node(via).Address), []string{lost, via}, k.members}
	return o, errors.Join(wipe(n), n.StartDaemon(ctx))
}

// readdress restarts a member under another address, of which it tells the others by itself.
func (k *kills) readdress(ctx context.Context) (order, error) {
	n := k.w.Node(k.any(k.members))
	known := func(ctx context.Context) error {
		for _, name := range k.members {
			s, err := k.w.Node(name).Status(ctx)
			if err != nil {
				return err
			}
			if m, _ := s.Member(n.Name); m.Address != n.Address {
				return fmt.Errorf("%s knows %s at %q, not at %s", name, n.Name, m.Address, n.Address)
			}
		}
		return nil
	}
	o := order{known, []string{n.Name, k.any(k.without(n.Name))}, k.members}
	n.KillDaemon()
	at := netip.MustParseAddrPort(n.Address)
	host := at.Addr().As4()
	host[3] ^= 32 // nobody else's: the nodes have 1 to 9
	n.Address = netip.AddrPortFrom(netip.AddrFrom4(host), at.Port()).String()
	return o, errors.Join(n.WriteConfig(n.Settings), n.StartDaemon(ctx))
}
