package walk

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/clock"
)

// carriedAddress is a floating IP on the interface of a machine.
type carriedAddress struct {
	machine *machine
	ip      netip.Addr
}

// carriedClaim is the claim through which a machine carries an address.
type carriedClaim struct {
	term   uint64
	at     time.Time
	isKept bool // the term has ended: see guard
	// isManual says that there is no claim, and that an operator has added the address.
	isManual bool
}

// carries reports whether ip is on the machine's interface. The caller has the lock.
func (m *machine) carries(ip netip.Addr) bool {
	_, carried := m.cloud.carried[carriedAddress{m, ip}]
	return carried
}

// findOtherCarrier returns another machine that answers this one for ip, or nil. The caller has the lock.
func (m *machine) findOtherCarrier(ip netip.Addr) (found *machine) {
	for _, other := range m.machines {
		if other != m && other.carries(ip) && other.hears(m, ip) {
			found = other
		}
	}
	return found
}

// hears reports whether both machines are on the segment of ip. The caller has the lock.
func (m *machine) hears(other *machine, ip netip.Addr) bool {
	if ip == insideIP {
		return !m.off && !other.off && m.hasCarrierFor(ip) && other.hasCarrierFor(ip)
	}
	return m.isPlugged() && other.isPlugged()
}

// dropCarriedSoon lets the kernel remove the addresses that the daemon no longer renews. The caller has the lock.
func (m *machine) dropCarriedSoon() {
	for carried, claim := range m.cloud.carried {
		if carried.machine == m && !claim.isManual {
			time.AfterFunc(time.Second, func() {
				m.locked(func() {
					if m.cloud.carried[carried].term == claim.term && !m.hasByHand(carried.ip) {
						delete(m.cloud.carried, carried)
					}
				})
			})
		}
	}
}

// segment is the provider layer2 as one daemon sees it.
type segment struct{ process }

func (segment) Local()     {}
func (segment) Contested() {}
func (segment) Instant()   {}

func (s segment) Self(context.Context) (string, error) { return s.member.Instance, nil }

// Holder asks the segment who answers for ip.
func (s segment) Holder(ctx context.Context, ip netip.Addr) (h assigner.Holding, err error) {
	if err := s.checkCarrier(ip); err != nil {
		return s.findHolderWithoutProbe(ctx, ip, err)
	}
	err = clock.Sleep(ctx, 150*time.Millisecond)
	s.locked(func() {
		switch other := s.findOtherCarrier(ip); {
		case other != nil:
			h.Instance = other.member.Instance
		case s.keeps(ip) && assigner.IsRoutine(ctx):
			h = assigner.Holding{Instance: s.member.Instance, Vacant: true}
		case s.hasByHand(ip) && !assigner.IsRoutine(ctx):
		case s.carries(ip) && !s.keeps(ip):
			h.Instance = s.member.Instance
		default:
			h.Vacant = assigner.IsRoutine(ctx)
		}
	})
	return h, err
}

// findHolderWithoutProbe is like the method of package layer2.
func (s segment) findHolderWithoutProbe(ctx context.Context, ip netip.Addr, err error) (h assigner.Holding, _ error) {
	s.locked(func() {
		switch {
		case assigner.IsRoutine(ctx) || !s.awaitsCarrier(ip):
		case !s.carries(ip) || s.keeps(ip):
			err = nil
		case time.Since(s.cloud.carried[carriedAddress{s.machine, ip}].at) < 3*time.Second:
			h.Instance, err = s.member.Instance, nil
		}
	})
	return h, err
}

func (s segment) Claim(ctx context.Context, ip netip.Addr, _ string, check func() error) (string, error) {
	if err := s.SelfTest(ctx, ip); err != nil && !s.checkLocked(func() bool { return s.awaitsCarrier(ip) }) {
		return "", err
	}
	if s.takeFailingClaim(ip) {
		return "", assigner.Errorf(assigner.Own, "interface eth0 is not ready for %s", ip)
	}
	if err := check(); err != nil {
		return "", assigner.Errorf(assigner.NoRight, "not added: %w", err)
	}
	s.locked(func() {
		if s.isKilled() {
			return
		}
		if s.cloud.carried == nil {
			s.cloud.carried = map[carriedAddress]carriedClaim{}
		}
		s.cloud.carried[carriedAddress{s.machine, ip}] = carriedClaim{term: assigner.Epoch(ctx), at: time.Now()}
		s.announce(ip)
		s.recordMove(ip, s.machine, 0)
	})
	return "", nil
}

func (segment) Pending(context.Context, netip.Addr, string) (bool, error) { return false, nil }

// takeFailingClaim reports whether this claim of ip is the one that faults.failsOneClaim lets fail.
func (s segment) takeFailingClaim(ip netip.Addr) (fails bool) {
	s.locked(func() {
		if fails = s.failsOneClaim == ip; fails {
			s.failsOneClaim = netip.Addr{}
		}
	})
	return fails
}

func (s segment) SelfTest(_ context.Context, ip netip.Addr) error {
	if s.checkLocked(func() bool { return s.unclaimable == ip }) {
		return assigner.Errorf(assigner.Own, "interface eth0 cannot take %s", ip)
	}
	return s.checkCarrier(ip)
}

// checkCarrier returns the error with which package layer2 refuses work on an interface without a carrier.
func (s segment) checkCarrier(ip netip.Addr) (err error) {
	s.locked(func() {
		if name, hasCarrier := s.nameInterface(ip); !hasCarrier {
			err = assigner.Errorf(assigner.Own, "interface %s has no carrier", name)
		}
	})
	return err
}

func (s segment) Hint(context.Context) (held []netip.Addr, _ error) {
	s.locked(func() {
		for _, ip := range s.ips {
			if s.carries(ip) && !s.hasByHand(ip) && s.hasCarrierFor(ip) {
				held = append(held, ip)
			}
		}
	})
	return held, nil
}

func (s segment) Release(ctx context.Context, ip netip.Addr) error {
	s.locked(func() {
		carried, term := carriedAddress{s.machine, ip}, assigner.Epoch(ctx)
		if !s.isKilled() && !s.hasByHand(ip) && (term == 0 || s.cloud.carried[carried].term <= term) {
			delete(s.cloud.carried, carried)
		}
	})
	return nil
}

// hasByHand reports whether an operator has added ip to the machine's interface. The caller has the lock.
func (m *machine) hasByHand(ip netip.Addr) bool {
	return m.cloud.carried[carriedAddress{m, ip}].isManual
}

// addByHand adds ips to the machine's interface as an operator does. The router follows at once.
func (m *machine) addByHand(ips ...netip.Addr) {
	for _, ip := range ips {
		m.locked(func() { m.cloud.carried[carriedAddress{m, ip}] = carriedClaim{isManual: true} })
		m.moveByHand(ip, m)
	}
}

func (s segment) ListManual() (manual []netip.Addr) {
	s.locked(func() {
		for _, ip := range s.ips {
			if s.hasByHand(ip) && s.hasCarrierFor(ip) {
				manual = append(manual, ip)
			}
		}
	})
	return manual
}

func (s segment) RemoveManual(ips ...netip.Addr) error {
	s.locked(func() {
		for _, ip := range ips {
			if !s.isKilled() && s.hasByHand(ip) {
				delete(s.cloud.carried, carriedAddress{s.machine, ip})
			}
		}
	})
	return nil
}

func (s segment) Announce(ips ...netip.Addr) {
	s.locked(func() {
		for _, ip := range ips {
			if s.carries(ip) && !s.hasByHand(ip) && !s.keeps(ip) {
				s.redirect(ip, s.machine)
			}
		}
	})
}
