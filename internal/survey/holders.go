package survey

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// lostHolderTimeout bounds a search for the status. It leaves room within the client's timeout.
	lostHolderTimeout = 1500 * time.Millisecond
	// The status uses the cloud's answers for lifetimePerAddress each, to spare the cloud's API.
	lifetimePerAddress = 2 * time.Second
	// It uses the result of a connection to a holder for connectionLifetime, and twice as long if the holder has
	// accepted it, because `ufw limit` rejects the sixth within 30 s.
	connectionLifetime = 8 * time.Second
)

// World answers the questions of a node that has no leader. A member that does not answer may only be cut off. The
// cloud shows whether that member has an address, and a connection whether it still serves that address.
type World interface {
	// FindInstance returns the instance that has ip according to the provider, or "" if that is not known.
	FindInstance(ctx context.Context, ip netip.Addr) string
	// AcceptsClients reports whether the holder of ip accepts a connection at one of the clients' ports. loggedPorts
	// are those ports according to the Raft log, for a node whose configuration lists none.
	AcceptsClients(ctx context.Context, ip netip.Addr, holder view.Member, loggedPorts []uint16) bool
	// HasNetwork reports whether this machine gets a connection to the cloud's API or, without a cloud, has a link.
	HasNetwork(ctx context.Context) bool
}

// Holders keeps the answers of a World for the readers of the status. It is safe for concurrent use. Its locks are
// channels, because simulated time stands still while a goroutine waits for a mutex.
type Holders struct {
	self  string
	ips   []netip.Addr
	world World

	searching   chan struct{} // held during a search that asks the cloud
	instances   []string      // the cloud's last answer for each floating IP
	expiresAt   time.Time     // of the instances
	connections sync.Map      // has a *holderConnection for each member's name

	hadNetworkAt atomic.Pointer[time.Time] // when hasNetwork has last succeeded
}

// NewHolders returns the Holders for the member called self, whose floating IPs are ips.
func NewHolders(self string, ips []netip.Addr, world World) *Holders {
	return &Holders{self: self, ips: ips, world: world, searching: make(chan struct{}, 1)}
}

// holderConnection is the last attempt to connect to a holder as a client.
type holderConnection struct {
	trying    chan struct{} // held during an attempt
	accepted  bool
	expiresAt time.Time
}

// hasNetwork is World.HasNetwork, with as much time as a search has. A success counts for the time reuse.
func (h *Holders) hasNetwork(ctx context.Context, reuse time.Duration) bool {
	if last := h.hadNetworkAt.Load(); last != nil && time.Since(*last) < reuse {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lostHolderTimeout)
	defer cancel()
	if !h.world.HasNetwork(ctx) {
		return false
	}
	h.hadNetworkAt.Store(new(time.Now()))
	return true
}

// loggedCluster is what the Raft log of a node without a leader says about its cluster.
type loggedCluster struct {
	members   []view.Member
	addresses []view.Address
	ports     []uint16 // of the clients
}

// find returns which of the members have a floating IP. It leaves out an address for which the cloud gives no answer.
// The cloud's last answers count for reuse beyond their lifetime.
func (h *Holders) find(ctx context.Context, logged loggedCluster, reuse time.Duration) []view.LostHolder {
	h.searching <- struct{}{}
	if instances := h.instances; time.Now().Before(h.expiresAt.Add(reuse)) {
		<-h.searching // A caller that has to ask the cloud must not wait for these connections first.
		return h.testHolders(ctx, logged, func(_ context.Context, i int) string { return instances[i] })
	}
	defer func() { <-h.searching }()
	h.instances = make([]string, len(h.ips))
	found := h.testHolders(ctx, logged, func(ctx context.Context, i int) string {
		h.instances[i] = h.world.FindInstance(ctx, h.ips[i])
		return h.instances[i]
	})
	h.expiresAt = time.Now().Add(time.Duration(len(h.ips)) * lifetimePerAddress)
	return found
}

// testHolders returns the members that have a floating IP, and whether they accept clients. findInstance says where
// the floating IP with that index is.
func (h *Holders) testHolders(
	ctx context.Context, logged loggedCluster, findInstance func(context.Context, int) string,
) []view.LostHolder {
	ctx, cancel := context.WithTimeout(ctx, lostHolderTimeout)
	defer cancel()
	found := make([]view.LostHolder, len(h.ips))
	var all sync.WaitGroup
	for i, ip := range h.ips {
		all.Go(func() {
			if m, isMember := FindMemberAt(findInstance(ctx, i), logged.members); isMember {
				accepts := m.ID != h.self && h.acceptsClients(ctx, ip, m, logged.ports)
				found[i] = view.LostHolder{IP: ip, Member: m.ID, Accepts: accepts}
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(found, func(holder view.LostHolder) bool { return holder.Member == "" })
}

// findReached is find for a witness, which cannot ask where an address is. It returns the addresses that accept
// clients, without a member, because the log may name a former holder. One address stands for all of the same holder.
func (h *Holders) findReached(ctx context.Context, logged loggedCluster) []view.LostHolder {
	ctx, cancel := context.WithTimeout(ctx, lostHolderTimeout)
	defer cancel()
	found := make([][]view.LostHolder, len(logged.members))
	var all sync.WaitGroup
	for i, m := range logged.members {
		isElsewhere := func(ip view.Address) bool { return ip.Holder != m.ID }
		held := slices.DeleteFunc(slices.Clone(logged.addresses), isElsewhere)
		all.Go(func() {
			if len(held) > 0 && h.acceptsClients(ctx, slices.MinFunc(held, compareReachability).IP, m, logged.ports) {
				for _, ip := range held {
					found[i] = append(found[i], view.LostHolder{IP: ip.IP, Accepts: true})
				}
			}
		})
	}
	all.Wait()
	return slices.Concat(found...)
}

// compareReachability orders addresses by how likely a witness is to reach them. A witness may lack a route to one of
// other_interfaces, or to IPv6. The latest claim is preferred, because the log keeps addresses that are no longer used.
func compareReachability(a, b view.Address) int {
	if a.IsUnprobed != b.IsUnprobed {
		if a.IsUnprobed {
			return 1
		}
		return -1
	}
	claimedAt := func(ip view.Address) time.Time { return *cmp.Or(ip.Since, new(time.Time)) }
	return cmp.Or(cmp.Compare(a.IP.BitLen(), b.IP.BitLen()), claimedAt(b).Compare(claimedAt(a)))
}

// FindMemberAt returns the member whose machine the provider calls instance.
func FindMemberAt(instance string, members []view.Member) (view.Member, bool) {
	i := slices.IndexFunc(members, func(m view.Member) bool { return instance != "" && m.Instance == instance })
	if i < 0 {
		return view.Member{}, false
	}
	return members[i], true
}

// acceptsClients returns a recent result of World.AcceptsClients for any address of holder.
func (h *Holders) acceptsClients(ctx context.Context, ip netip.Addr, holder view.Member, ports []uint16) bool {
	stored, _ := h.connections.LoadOrStore(holder.ID, &holderConnection{trying: make(chan struct{}, 1)})
	last := stored.(*holderConnection)
	last.trying <- struct{}{}
	defer func() { <-last.trying }()
	if time.Now().Before(last.expiresAt) {
		return last.accepted
	}
	last.accepted = h.world.AcceptsClients(ctx, ip, holder, ports)
	last.expiresAt = time.Now().Add(connectionLifetime)
	if last.accepted {
		last.expiresAt = last.expiresAt.Add(connectionLifetime)
	}
	return last.accepted
}
