package cloudhttp

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
)

const (
	// raceDelay is how long an address of the API, or the nameserver, may be silent before the next address is tried as well.
	raceDelay = 200 * time.Millisecond
	// failureMemory is how long an address that has failed is tried only if the nameserver names it.
	failureMemory = time.Minute
)

// Dial has the type of [net.Dialer.DialContext].
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// Lookup has the type of [net.Resolver.LookupNetIP].
type Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

// dialer connects to the first address of a name that answers. An address of the API can be lost together with the holder, as that
// of a VPC endpoint in the same zone is. It is safe for concurrent use.
type dialer struct {
	dial   Dial
	lookup Lookup // if it is nil, dial gets the name

	mu       sync.Mutex
	resolved map[string][]string  // the addresses that each host:port had at its last lookup
	failedAt map[string]time.Time // when each of those addresses has failed, unless it has worked since
}

// dialResult is the end of an attempt to connect to one address.
type dialResult struct {
	conn    net.Conn
	address string
	took    time.Duration
	err     error
}

// lookupResult is the end of a lookup.
type lookupResult struct {
	addresses []string
	err       error
}

func newDialer(dial Dial, lookup Lookup) *dialer {
	if dial == nil {
		// A dead peer is detected in half a minute, so that few requests meet a connection that is dead.
		keepAlive := net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
		dial, lookup = (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext, net.DefaultResolver.LookupNetIP
	}
	return &dialer{dial: dial, lookup: lookup, resolved: map[string][]string{}, failedAt: map[string]time.Time{}}
}

// connect returns a connection to hostPort. If the nameserver is silent or fails, it tries the addresses of the last lookup, because
// the nameserver may be lost too.
func (d *dialer) connect(ctx context.Context, hostPort string) dialResult {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if !d.isName(hostPort) {
		return d.connectTo(ctx, hostPort)
	}
	r := &race{dialer: d, ctx: ctx, results: make(chan dialResult), delay: time.NewTimer(raceDelay)}
	defer r.wg.Wait()
	defer cancel()
	found := make(chan lookupResult, 1)
	r.wg.Go(func() { found <- d.resolve(ctx, hostPort) })
	r.waiting = d.listWorkingAddresses(hostPort)
	return r.run(found)
}

// isName reports whether hostPort has to be looked up.
func (d *dialer) isName(hostPort string) bool {
	_, err := netip.ParseAddrPort(hostPort)
	return err != nil && d.lookup != nil
}

func (d *dialer) connectTo(ctx context.Context, address string) dialResult {
	began := time.Now()
	conn, err := d.dial(ctx, "tcp", address)
	return dialResult{conn, address, time.Since(began), err}
}

// resolve returns the addresses of hostPort in the order in which to try them: those that have failed come last.
func (d *dialer) resolve(ctx context.Context, hostPort string) lookupResult {
	host, port, _ := net.SplitHostPort(hostPort) // net/http has joined them.
	ips, err := d.lookup(ctx, "ip", host)
	if err != nil {
		return lookupResult{err: &net.OpError{Op: "dial", Net: "tcp", Err: err}}
	}
	var addresses []string
	// The families take turns, so that one without a working route costs only one raceDelay.
	isOfFirstFamily := func(ip netip.Addr) bool { return ip.Unmap().Is4() == ips[0].Unmap().Is4() }
	for _, ip := range network.AlternateFamilies(ips, isOfFirstFamily) {
		addresses = append(addresses, net.JoinHostPort(ip.Unmap().String(), port))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	slices.SortStableFunc(addresses, func(a, b string) int { return d.failedAt[a].Compare(d.failedAt[b]) })
	d.resolved[hostPort] = addresses
	maps.DeleteFunc(d.failedAt, func(address string, _ time.Time) bool { return !slices.Contains(addresses, address) })
	return lookupResult{addresses: slices.Clone(addresses)}
}

// listWorkingAddresses returns the addresses of the last lookup that have not failed within failureMemory.
func (d *dialer) listWorkingAddresses(hostPort string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	hasJustFailed := func(address string) bool { return time.Since(d.failedAt[address]) < failureMemory }
	return slices.DeleteFunc(slices.Clone(d.resolved[hostPort]), hasJustFailed)
}

// noteFailure makes address the last one to be tried.
func (d *dialer) noteFailure(address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failedAt[address] = time.Now()
}

// noteWinner notes that address has answered, and that the addresses which were tried before it have not.
func (d *dialer) noteWinner(address string, tried []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, loser := range tried[:slices.Index(tried, address)] {
		d.failedAt[loser] = time.Now()
	}
	delete(d.failedAt, address)
}

// race is one call of connect for a name. It ends with its context.
type race struct {
	*dialer
	ctx     context.Context
	wg      sync.WaitGroup
	results chan dialResult
	delay   *time.Timer // until the next address is tried

	waiting, tried []string
	running        int
}

// run tries one address after the other, without giving up on the earlier ones, and returns the first connection. found delivers the
// result of the lookup. Without a connection, the error is the first one.
func (r *race) run(found <-chan lookupResult) dialResult {
	var firstErr error
	for found != nil || r.running > 0 {
		select {
		case <-r.ctx.Done():
			return dialResult{err: cmp.Or(firstErr, error(&net.OpError{Op: "dial", Net: "tcp", Err: r.ctx.Err()}))}
		case <-r.delay.C:
		case lookup := <-found:
			found, firstErr = nil, cmp.Or(firstErr, lookup.err)
			if dnsErr, ok := errors.AsType[*net.DNSError](lookup.err); lookup.err == nil || (ok && dnsErr.IsNotFound) {
				r.waiting = slices.DeleteFunc(lookup.addresses, func(address string) bool { return slices.Contains(r.tried, address) })
			}
		case result := <-r.results:
			r.running--
			if result.err == nil {
				r.noteWinner(result.address, r.tried)
				return result
			}
			firstErr = cmp.Or(firstErr, result.err)
		}
		r.tryNext()
	}
	return dialResult{err: firstErr}
}

// tryNext begins to connect to the next address, if one is left.
func (r *race) tryNext() {
	if len(r.waiting) == 0 {
		return
	}
	address := r.waiting[0]
	r.waiting, r.tried = r.waiting[1:], append(r.tried, address)
	r.running++
	r.delay.Reset(raceDelay)
	r.wg.Go(func() {
		result := r.connectTo(r.ctx, address)
		select {
		case r.results <- result:
		case <-r.ctx.Done():
			if result.err == nil {
				_ = result.conn.Close() // Another address has won.
			}
		}
	})
}
