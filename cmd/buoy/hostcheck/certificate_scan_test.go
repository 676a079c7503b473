package hostcheck

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
)

const (
	// perInspection is how many handshakes of a fakeHAProxy fit into one inspection.
	perInspection = 10
	lastName      = "z.example.com"
)

// fakeHAProxy is a HAProxy with strict-sni, and the scan of its certificates. It needs the fake time of synctest.
type fakeHAProxy struct {
	*testing.T
	scan       CertificateScan
	config     *config.Config
	process    int // 0 while the stats socket does not answer
	endpoints  []tlsEndpoint
	ends       map[string]time.Time // of the certificates, by name
	fails      func(at tlsEndpoint, name string) error
	handshakes []string
	listed     map[string]*x509.Certificate // nil at level user
}

// runWithSites runs a test with a HAProxy that has so many sites with valid certificates, and lastName, whose
// certificate has expired.
func runWithSites(t *testing.T, count int, test func(h *fakeHAProxy)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHAProxy{T: t, config: &config.Config{}, process: 1, ends: map[string]time.Time{}}
		h.addEndpoint("10.0.0.1")
		h.failWith(nil)
		for i := range count {
			h.install(fmt.Sprintf("s%03d.example.com", i), 60)
		}
		h.install(lastName, -1)
		test(h)
	})
}

func (h *fakeHAProxy) addEndpoint(ip string) {
	addr := netip.MustParseAddr(ip)
	h.endpoints = append(h.endpoints, tlsEndpoint{AddrPort: netip.AddrPortFrom(addr, 443), listener: addr})
}

// moveAddress lets the private address take the place of the floating IP.
func (h *fakeHAProxy) moveAddress() {
	h.endpoints = nil
	h.addEndpoint("10.0.0.9")
}

func (h *fakeHAProxy) install(name string, days int) { h.ends[name] = time.Now().AddDate(0, 0, days) }

func (h *fakeHAProxy) failWith(err error) { h.fails = func(tlsEndpoint, string) error { return err } }

func (h *fakeHAProxy) fetch(_ context.Context, at tlsEndpoint, name string) (*x509.Certificate, error) {
	time.Sleep(time.Second / perInspection)
	h.handshakes = append(h.handshakes, name)
	if err := h.fails(at, name); err != nil {
		if isTimeout(err) {
			time.Sleep(handshakeTimeout)
		}
		return nil, err
	}
	end, exists := h.ends[name]
	if !exists {
		return nil, errUnknownName
	}
	return &x509.Certificate{
		Raw: fmt.Append(nil, name, end), DNSNames: []string{name}, NotBefore: end.AddDate(0, 0, -90), NotAfter: end,
	}, nil
}

func (h *fakeHAProxy) inspect() Certificates {
	plan := &scanPlan{config: h.config, endpoints: h.endpoints, fetch: h.fetch}
	if h.process != 0 {
		plan.processes, plan.isComplete = []int{h.process}, true
		for _, name := range slices.Sorted(maps.Keys(h.ends)) {
			plan.sites = append(plan.sites, site{name: name, file: name + ".pem"})
		}
	}
	if h.listed != nil {
		plan.listed = h.listed
		plan.indexListed()
		slices.SortFunc(plan.sites, compareSites)
	}
	return h.scan.runPlan(h.Context(), plan, time.Second)
}

// finish inspects until the scan is finished.
func (h *fakeHAProxy) finish() Certificates {
	h.Helper()
	for range 1000 {
		if found := h.inspect(); !found.IsUnfinished {
			return found
		}
	}
	h.Fatal("the scan does not finish")
	return Certificates{}
}

// wantExpired checks that lastName is reported, and that no other certificate counts as expired.
func (h *fakeHAProxy) wantExpired(when string, found Certificates) {
	h.Helper()
	if !errors.Is(found.Fault, ErrExpired) || !strings.Contains(found.Fault.Error(), lastName) || found.Expired != 1 {
		h.Fatalf("%s: %+v, want the expired certificate", when, found)
	}
}

// TestScanGoesOnWhereItStopped: each name gets one handshake, and the state is valid from the first inspection on.
func TestScanGoesOnWhereItStopped(t *testing.T) {
	runWithSites(t, 99, func(h *fakeHAProxy) {
		for i := 1; i < 10; i++ {
			found := h.inspect()
			if !found.IsUnfinished || found.Checked != i*perInspection || found.Names != 100 ||
				found.State != fsm.CertificateValid {
				h.Fatalf("inspection %d: %+v", i, found)
			}
		}
		found := h.inspect()
		h.wantExpired("at the end", found)
		if found.IsUnfinished || !slices.Equal(h.handshakes, slices.Sorted(maps.Keys(h.ends))) {
			h.Errorf("%+v after the handshakes %q", found, h.handshakes)
		}
	})
}

// TestReloadsDoNotStartTheScanOver: HAProxy is reloaded before each inspection, and names come and go.
func TestReloadsDoNotStartTheScanOver(t *testing.T) {
	runWithSites(t, 99, func(h *fakeHAProxy) {
		for i := range 40 {
			h.process++
			h.config = &config.Config{}
			h.install(fmt.Sprintf("a%d.example.com", i), 60)
			delete(h.ends, fmt.Sprintf("s%03d.example.com", (i*perInspection)%100)) // where the scan would continue
			found := h.inspect()
			if found.State != fsm.CertificateValid {
				h.Fatalf("after reload %d: %+v", i, found)
			}
			if i >= 9 {
				h.wantExpired(fmt.Sprint("after reload ", i), found)
			}
		}
	})
}

// TestReloadExtendsTheLap: a reload may have changed a certificate that the scan has passed.
func TestReloadExtendsTheLap(t *testing.T) {
	runWithSites(t, 99, func(h *fakeHAProxy) {
		h.inspect()
		h.install("s000.example.com", -1)
		h.process++
		if found := h.finish(); found.Expired != 2 || len(h.handshakes) != perInspection+100 {
			h.Errorf("%+v after %d handshakes", found, len(h.handshakes))
		}
	})
}

// TestExpiryOutlastsMissingEvidence: the report and the count stay while no handshake shows the certificate.
func TestExpiryOutlastsMissingEvidence(t *testing.T) {
	for name, breakIt := range map[string]func(h *fakeHAProxy){
		"HAProxy hangs":          func(h *fakeHAProxy) { h.process = 0; h.failWith(context.DeadlineExceeded) },
		"HAProxy is down":        func(h *fakeHAProxy) { h.process = 0; h.failWith(syscall.ECONNREFUSED) },
		"the socket is dead":     func(h *fakeHAProxy) { h.process = 0 },
		"the port is closed":     func(h *fakeHAProxy) { h.failWith(syscall.ECONNREFUSED) },
		"handshakes fail":        func(h *fakeHAProxy) { h.failWith(io.EOF) },
		"they do after a reload": func(h *fakeHAProxy) { h.process++; h.failWith(io.EOF) },
		"no endpoint is left":    func(h *fakeHAProxy) { h.endpoints = nil },
		"the address has moved":  func(h *fakeHAProxy) { h.moveAddress() },
		"the next one hangs":     func(h *fakeHAProxy) { h.moveAddress(); h.failWith(context.DeadlineExceeded) },
		"only its handshake fails": func(h *fakeHAProxy) {
			h.fails = func(_ tlsEndpoint, name string) error { return map[string]error{lastName: io.EOF}[name] }
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithSites(t, 29, func(h *fakeHAProxy) {
				h.wantExpired("before", h.finish())
				breakIt(h)
				for range 10 {
					h.wantExpired("meanwhile", h.inspect())
				}
			})
		})
	}
}

// TestInterruptedScanSkipsNoName: names are not used up while the endpoint fails for all of them.
func TestInterruptedScanSkipsNoName(t *testing.T) {
	for _, err := range []error{context.DeadlineExceeded, syscall.ECONNREFUSED, syscall.ECONNRESET} {
		runWithSites(t, 29, func(h *fakeHAProxy) {
			h.inspect()
			h.failWith(err)
			for range 10 {
				found := h.inspect()
				if !found.IsUnfinished || found.Checked != perInspection || found.State != fsm.CertificateValid {
					h.Fatalf("%v: %+v", err, found)
				}
			}
			h.failWith(nil)
			h.handshakes = nil
			h.wantExpired("afterwards", h.finish())
			if len(h.handshakes) != 30-perInspection {
				h.Errorf("%v: %d more handshakes", err, len(h.handshakes))
			}
		})
	}
}

// TestScanPassesObstacles: neither a name that always fails nor an endpoint that hangs hides the others.
func TestScanPassesObstacles(t *testing.T) {
	runWithSites(t, 29, func(h *fakeHAProxy) {
		h.fails = func(_ tlsEndpoint, name string) error { return map[string]error{"s005.example.com": io.EOF}[name] }
		h.wantExpired("after a failing name", h.finish())
	})
	runWithSites(t, 29, func(h *fakeHAProxy) {
		h.addEndpoint("10.0.0.2")
		h.fails = func(at tlsEndpoint, _ string) error {
			return map[tlsEndpoint]error{h.endpoints[0]: context.DeadlineExceeded}[at]
		}
		for range 6 {
			h.inspect()
		}
		h.wantExpired("beside a hanging endpoint", h.inspect())
	})
}

// TestClosedPortEndsTheScan: a site without HTTPS costs one connection, however many names it has.
func TestClosedPortEndsTheScan(t *testing.T) {
	runWithSites(t, 99, func(h *fakeHAProxy) {
		h.failWith(syscall.ECONNREFUSED)
		if found := h.inspect(); found.IsUnfinished || found.State != "" || len(h.handshakes) != 1 {
			h.Errorf("%+v after %d handshakes", found, len(h.handshakes))
		}
	})
}

// TestRepairEndsTheReportAtOnce: the first inspection after the reload notices it, wherever the scan is.
func TestRepairEndsTheReportAtOnce(t *testing.T) {
	for name, repair := range map[string]func(h *fakeHAProxy){
		"renewed":                func(h *fakeHAProxy) { h.install(lastName, 60) },
		"removed":                func(h *fakeHAProxy) { delete(h.ends, lastName) },
		"no more HTTPS":          func(h *fakeHAProxy) { h.failWith(syscall.ECONNREFUSED) },
		"TLS passed on":          func(h *fakeHAProxy) { h.endpoints = nil },
		"removed, and no answer": func(h *fakeHAProxy) { delete(h.ends, lastName); h.failWith(io.EOF) },
	} {
		t.Run(name, func(t *testing.T) {
			runWithSites(t, 99, func(h *fakeHAProxy) {
				h.wantExpired("before", h.finish())
				repair(h)
				h.process++
				if found := h.inspect(); found.Fault != nil || found.Expired != 0 {
					h.Errorf("%+v", found)
				}
			})
		})
	}
}

// TestFaultEndsWithItsEndpoint: after a move, the private address decides at once, wherever the scan is.
func TestFaultEndsWithItsEndpoint(t *testing.T) {
	for name, test := range map[string]struct {
		change func(h *fakeHAProxy)
		want   fsm.CertificateState
	}{
		"only the floating IP has HTTPS": {func(h *fakeHAProxy) { h.failWith(syscall.ECONNREFUSED) }, ""},
		"renewed without a reload":       {func(h *fakeHAProxy) { h.install(lastName, 60) }, fsm.CertificateValid},
	} {
		for _, inspections := range []int{0, 1} { // of the next lap, before the move
			t.Run(fmt.Sprint(name, "/", inspections), func(t *testing.T) {
				runWithSites(t, 99, func(h *fakeHAProxy) {
					h.wantExpired("before", h.finish())
					for range inspections {
						h.inspect()
					}
					h.moveAddress()
					test.change(h)
					if found := h.inspect(); found.Fault != nil || found.Expired != 0 || found.State != test.want {
						h.Errorf("%+v", found)
					}
				})
			})
		}
	}
}

// TestExpiryIsReportedForThirtyDays: after that, its site counts as retired.
func TestExpiryIsReportedForThirtyDays(t *testing.T) {
	runWithSites(t, 29, func(h *fakeHAProxy) {
		h.finish()
		time.Sleep(retiredAfter - 25*time.Hour)
		h.wantExpired("an hour before", h.inspect())
		time.Sleep(2 * time.Hour)
		if found := h.inspect(); found.Fault != nil || len(found.Retired) != 1 || found.Expired != 1 {
			h.Errorf("%+v", found)
		}
	})
}

// TestStateDuringALongScan: only a whole lap shows that no certificate is valid, and the next lap does not undo that.
func TestStateDuringALongScan(t *testing.T) {
	runWithSites(t, 0, func(h *fakeHAProxy) {
		for i := range 50 {
			h.install(fmt.Sprintf("s%03d.example.com", i), -1)
		}
		want := func(when string, found Certificates, state fsm.CertificateState) {
			t.Helper()
			if found.State != state || found.Fault == nil {
				h.Fatalf("%s: %+v, want the state %q", when, found, state)
			}
		}
		want("at first", h.inspect(), fsm.CertificateUnchecked)
		want("after a lap", h.finish(), fsm.CertificateDoubtful)
		want("in the next lap", h.inspect(), fsm.CertificateDoubtful)

		h.install("s030.example.com", 60)
		h.process++
		want("after a renewal", h.finish(), fsm.CertificateValid)
		for range 10 {
			want("in later laps", h.inspect(), fsm.CertificateValid)
		}

		h.process++
		h.failWith(context.DeadlineExceeded)
		want("in a process that has shown nothing", h.inspect(), fsm.CertificateUnchecked)
	})
}

// TestOldFaultDoesNotOutweighTheList: without a handshake, clients may get the valid certificate that HAProxy lists.
func TestOldFaultDoesNotOutweighTheList(t *testing.T) {
	for name, breakIt := range map[string]func(h *fakeHAProxy){
		"the port is closed":             func(h *fakeHAProxy) { h.failWith(syscall.ECONNREFUSED) },
		"handshakes fail after a reload": func(h *fakeHAProxy) { h.process++; h.failWith(io.EOF) },
	} {
		t.Run(name, func(t *testing.T) {
			runWithSites(t, 0, func(h *fakeHAProxy) {
				h.listed = map[string]*x509.Certificate{
					"expired.pem": {DNSNames: []string{lastName}, NotAfter: h.ends[lastName]},
					"valid.pem":   {DNSNames: []string{"other.example.com"}, NotAfter: time.Now().AddDate(0, 0, 60)},
				}
				if found := h.finish(); found.State != fsm.CertificateExpired {
					h.Fatalf("while handshakes show that clients get no valid one: %+v", found)
				}
				breakIt(h)
				found := h.inspect()
				h.wantExpired("afterwards", found)
				if found.State != fsm.CertificateDoubtful {
					h.Errorf("%+v", found)
				}
			})
		})
	}
}

// TestOnlyCertificateStaysExpiredAfterAMove: otherwise the address would return to a balancer that serves nobody.
func TestOnlyCertificateStaysExpiredAfterAMove(t *testing.T) {
	runWithSites(t, 0, func(h *fakeHAProxy) {
		before := h.finish()
		h.moveAddress()
		h.failWith(syscall.ECONNREFUSED)
		for range 3 {
			if found := h.inspect(); found.Fault == nil || found.State != before.State {
				h.Errorf("%+v, want the state %q", found, before.State)
			}
		}
	})
}

// TestListShowsARenewalAfterAMove: no handshake can show it, because HAProxy binds only the floating IP.
func TestListShowsARenewalAfterAMove(t *testing.T) {
	runWithSites(t, 0, func(h *fakeHAProxy) {
		inspect := func() Certificates {
			end := h.ends[lastName]
			leaf := &x509.Certificate{DNSNames: []string{lastName}, NotBefore: end.AddDate(0, 0, -90), NotAfter: end}
			plan := &scanPlan{
				config: h.config, endpoints: h.endpoints, fetch: h.fetch, processes: []int{h.process}, isComplete: true,
				listed: map[string]*x509.Certificate{"z.pem": leaf},
				sites:  []site{{name: lastName}}, // A health check names it.
			}
			plan.indexListed()
			return h.scan.runPlan(h.Context(), plan, time.Second)
		}
		h.config.Ports = []uint16{443}
		inspect()
		h.moveAddress()
		h.failWith(syscall.ECONNREFUSED)
		if found := inspect(); found.Fault == nil {
			h.Errorf("before the renewal: %+v", found)
		}
		h.install(lastName, 89)
		if found := inspect(); found.Fault != nil || found.State != fsm.CertificateValid {
			h.Errorf("after the renewal: %+v", found)
		}
	})
}

// TestMoveBeforeTheFirstValidCertificate: so far, the scan has reached only retired sites.
func TestMoveBeforeTheFirstValidCertificate(t *testing.T) {
	runWithSites(t, 30, func(h *fakeHAProxy) {
		for i := range 12 {
			h.install(fmt.Sprintf("a%02d.example.com", i), -40)
		}
		if found := h.inspect(); found.State != fsm.CertificateUnchecked {
			h.Fatalf("at first: %+v", found)
		}
		h.moveAddress()
		h.failWith(syscall.ECONNREFUSED)
		if found := h.finish(); found.Fault != nil || found.State == fsm.CertificateDoubtful {
			h.Errorf("after the move: %+v", found)
		}
	})
}

// TestMoveInTheFirstLapKeepsAFreshExpiry: all certificates have expired, so the address must not return.
func TestMoveInTheFirstLapKeepsAFreshExpiry(t *testing.T) {
	runWithSites(t, 30, func(h *fakeHAProxy) {
		for name := range h.ends {
			h.install(name, -1)
		}
		h.inspect()
		h.moveAddress()
		h.failWith(syscall.ECONNREFUSED)
		if found := h.finish(); found.Fault == nil || found.State != fsm.CertificateDoubtful {
			h.Errorf("after the move: %+v", found)
		}
	})
}
