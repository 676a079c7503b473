package layer2

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// guardInterval is the time between two rounds of the guard's probes. Each round probes the routers, without a broadcast.
	guardInterval = 250 * time.Millisecond
	// roundsPerBroadcast is how often the guard asks who has one of the addresses, however many it keeps. Some switches shut a port at
	// 15 broadcasts a second, and the kernel adds its own for each member that is away.
	roundsPerBroadcast = 2
	// maxUnanswered is after how many unanswered probes in a row a router counts as lost. The guard counts probes and not time, so
	// that a short pause of this machine does not speak against the router.
	maxUnanswered = 4
)

// Guard lets a machine keep the addresses of a Provider without a majority. It implements cluster.Guard.
type Guard struct {
	provider *Provider
	watching sync.Mutex // held by the one call of Keep that sends probes

	mu            sync.Mutex
	routers       map[netip.Addr]router // by the floating IP that depends on it; nil unless each address has one
	hasJustFailed bool                  // the last call of CanKeep has not found a router for each address
	loggedCauses  map[string]bool       // the errors that were logged since the last successful test
}

// Guard returns what lets this machine keep its addresses without a majority. Call it only once.
func (p *Provider) Guard() *Guard { return &Guard{provider: p, loggedCauses: map[string]bool{}} }

// CanKeep implements cluster.Guard.
func (g *Guard) CanKeep(ctx context.Context, ips ...netip.Addr) bool {
	if len(g.listKept()) > 0 {
		return true // Keep is probing the routers, and there must be no further broadcasts.
	}
	found, err := g.provider.links.findRouters(ctx, ips)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err == nil:
		g.routers = found
	case g.hasJustFailed: // A busy router may miss one test, and still answer the probes of Keep.
		g.routers = nil
	}
	g.hasJustFailed = err != nil
	if !errors.Is(err, context.Canceled) { // The daemon is stopping.
		g.logTestResult(err)
	}
	return g.routers != nil
}

// logTestResult logs why the addresses cannot be kept, once for each cause. It also logs when they can be kept again.
// err is the result of the last test. The caller holds g.mu.
func (g *Guard) logTestResult(err error) {
	switch {
	case err == nil && len(g.loggedCauses) > 0:
		clear(g.loggedCauses)
		g.provider.log.Info("keep_without_majority works now")
	case g.routers == nil && !g.loggedCauses[err.Error()]:
		g.loggedCauses[err.Error()] = true
		g.provider.log.Warn("keep_without_majority cannot work", "error", err)
	}
}

// routerOf returns the router on which ip depends, or the zero router.
func (g *Guard) routerOf(ip netip.Addr) router {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.routers[ip.Unmap()]
}

// IsKept implements cluster.Guard.
func (g *Guard) IsKept(ip netip.Addr) bool {
	g.provider.mu.Lock()
	defer g.provider.mu.Unlock()
	return g.provider.isKept(ip.Unmap())
}

// listKept returns the kept addresses in a fixed order.
func (g *Guard) listKept() (kept []netip.Addr) {
	p := g.provider
	p.mu.Lock()
	defer p.mu.Unlock()
	for ip := range p.keepers {
		if p.isKept(ip) {
			kept = append(kept, ip)
		}
	}
	slices.SortFunc(kept, netip.Addr.Compare)
	return kept
}

// Keep implements cluster.Guard.
func (g *Guard) Keep(ctx context.Context, term uint64) {
	g.beginKeeping(term)
	g.watching.Lock()
	defer g.watching.Unlock()
	if len(g.listKept()) == 0 {
		return
	}
	if err := g.watch(ctx); err != nil {
		for _, ip := range g.listKept() {
			g.giveUp(ip, err)
		}
	}
}

// beginKeeping ends the announcements of the addresses that were claimed in term or earlier.
func (g *Guard) beginKeeping(term uint64) {
	p := g.provider
	p.mu.Lock()
	defer p.mu.Unlock()
	for ip, k := range p.keepers {
		if k.isRunning() && k.epoch <= term && !k.isKept.Swap(true) {
			p.log.Info("keeping the address until another machine has it", "ip", ip)
		}
	}
}

// watch sends probes and handles the answers, until no address is kept or ctx ends. It fails if it cannot listen, as without a carrier.
func (g *Guard) watch(ctx context.Context) error {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	frames := make(chan receivedFrame)
	for _, l := range g.provider.links.all {
		attrs, err := l.readUsableAttrs()
		if err != nil {
			return err
		}
		for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
			conn, err := listenForAnswers(attrs.Index, family)
			if err != nil {
				return err
			}
			defer conn.Close()
			readers.Go(func() { readFrames(ctx, l, conn, frames) })
		}
	}

	unanswered := map[routerKey]int{}
	kept, ownCards := g.listKept(), sync.OnceValue(listOwnCards)
	nextRound := time.After(0)
	for round := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case frame := <-frames:
			g.handleFrame(frame, kept, ownCards, unanswered)
		case <-nextRound:
			kept, ownCards = g.listKept(), sync.OnceValue(listOwnCards)
			if len(kept) == 0 {
				return nil
			}
			if err := g.provider.links.checkUsable(); err != nil {
				return err
			}
			g.probeRouters(kept, unanswered)
			if err := g.checkComplete(); err != nil {
				return err
			}
			if round%roundsPerBroadcast == 0 {
				g.askWhoHas(kept[round/roundsPerBroadcast%len(kept)])
			}
			round++
			nextRound = time.After(guardInterval)
		}
	}
}

// checkComplete returns an error if the addresses are on several interfaces, and this machine no longer has all of
// them. It may then be deaf on an interface that has no router to show that.
func (g *Guard) checkComplete() error {
	p := g.provider
	if len(p.links.all) == 1 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links.all {
		for _, ip := range l.ips {
			if p.findKeeper(ip) == nil {
				return fmt.Errorf("it moves together with %s, which this machine no longer has", ip)
			}
		}
	}
	return nil
}

// receivedFrame is a frame, and the interface at which it has arrived.
type receivedFrame struct {
	data []byte
	on   *link
}

// readFrames passes on what conn receives on l, until ctx ends or reading fails. After a failure, the routers seem not
// to answer.
func readFrames(ctx context.Context, l *link, conn *os.File, frames chan<- receivedFrame) {
	for {
		frame := make([]byte, maxFrame)
		n, err := conn.Read(frame)
		if err != nil {
			return
		}
		select {
		case frames <- receivedFrame{frame[:n], l}:
		case <-ctx.Done():
			return
		}
	}
}

// handleFrame gives up the address that another machine has according to frame, and notes an answer of a router.
func (g *Guard) handleFrame(
	frame receivedFrame, kept []netip.Addr, ownCards func() cards, unanswered map[routerKey]int,
) {
	ip, from, isAnswer := parseAnswer(frame.data)
	if !isAnswer {
		return
	}
	if _, isKept := slices.BinarySearchFunc(kept, ip, netip.Addr.Compare); isKept && !ownCards().have(from) {
		g.giveUp(ip, fmt.Errorf("the machine %s has it", from))
	}
	// A request does not show that the router hears this machine.
	sender := routerKey{ip, frame.on}
	if _, isFromRouter := unanswered[sender]; isFromRouter && !isARPRequest(frame.data) {
		unanswered[sender] = 0
	}
}

// probeRouters probes the routers of the kept addresses, and gives up each address whose router is lost. A machine that is deaf would
// not hear the next holder. Its own ARP requests, which name the address as their sender, would draw the clients away from there.
func (g *Guard) probeRouters(kept []netip.Addr, unanswered map[routerKey]int) {
	toProbe := map[routerKey]router{}
	for _, ip := range kept {
		switch r := g.routerOf(ip); {
		case !r.ip.IsValid():
			g.giveUp(ip, errors.New("no router has answered the last tests"))
		case unanswered[r.key()] >= maxUnanswered:
			g.giveUp(ip, fmt.Errorf("the router %s no longer answers", r.ip))
		default:
			toProbe[r.key()] = r
		}
	}
	for _, r := range toProbe {
		_ = r.on.sendProbe(r.ip, r.mac) // A probe that cannot be sent stays unanswered.
		unanswered[r.key()]++
	}
}

// askWhoHas sends a probe for ip, because listening alone would miss a holder whose announcements were lost. If it cannot, it gives
// ip up.
func (g *Guard) askWhoHas(ip netip.Addr) {
	if err := g.provider.links.of(ip).sendProbe(ip, nil); err != nil {
		g.giveUp(ip, err)
	}
}

// giveUp removes ip, unless it is no longer kept.
func (g *Guard) giveUp(ip netip.Addr, reason error) {
	p := g.provider
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isKept(ip) {
		return
	}
	err := p.removeAddress(ip)
	p.log.Warn("no longer keeping the address", "ip", ip, "reason", reason)
	if err != nil {
		p.log.Warn("the address expires by itself", "ip", ip, "error", err)
	}
}
