package fsm

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func used(name string, size int) Backend {
	return Backend{Name: name, State: BackendWorks, Used: true, Size: size}
}

// TestLargestReportFits: a report with all the backends that it can have is still one entry.
func TestLargestReportFits(t *testing.T) {
	var checks []Check
	for i := range 32 {
		s := &Service{}
		for j := range maxReportedBackends {
			s.Backends = append(s.Backends, Backend{
				Name: fmt.Sprintf("%032d%032d", i, j), State: BackendUnknown, Size: 1 << 40,
				Used: true, Proven: true, Backup: true, Observed: true, Missed: true, Errors: true, Failing: true,
			})
		}
		missing := slices.Repeat([]string{strings.Repeat("n", 64)}, MaxNames)
		checks = append(checks, Check{Name: fmt.Sprint("check", i), Output: strings.Repeat("o", 256), Missing: missing[:i/8], Service: s})
	}
	interfaces := &Interfaces{Main: "eth0", Others: map[netip.Addr]string{}, OtherMACs: []string{"02:00:00:00:00:01"}}
	for i := range 255 {
		ip := netip.MustParseAddr(fmt.Sprintf("2001:1111:2222:3333:4444:5555:6666:77%02x", i))
		interfaces.Others[ip] = "eth2"
	}
	report := Report{Checks: checks, Service: ServiceOf(checks), Interfaces: interfaces}
	if _, err := (Command{Report: &report}).Encode(); err != nil {
		t.Error(err)
	}
}

// TestServiceOfSeveralHAProxies: each speaks for its own backends, and one that is dead has lost those.
func TestServiceOfSeveralHAProxies(t *testing.T) {
	web := &Service{Backends: []Backend{used("web", 9), {Name: "db", State: BackendAbsent}}}
	db := &Service{Dead: true, Backends: []Backend{{Name: "web", State: BackendAbsent}, used("db", 9)}}
	s := ServiceOf([]Check{{Service: db}, {}, {Service: web}})
	site, _ := s.FindBackend("web")
	database, _ := s.FindBackend("db")
	if s.Dead || site.State != BackendWorks || database.State != BackendBroken || !database.Missed {
		t.Errorf("%+v", s)
	}
}

func TestListNames(t *testing.T) {
	names := strings.Split("abcdefghij", "")
	for total, want := range map[int]string{2: "a, b", 10: "a, b, c, d, e, f, g, h and 2 more", 2000: "a, b, c, d, e, f, g, h and 1,992 more"} {
		if got := ListNames(names[:min(total, len(names))], total); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
