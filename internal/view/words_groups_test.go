package view_test

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	_ "github.com/buoy-lb/buoy/test/testutil"
)

// listAddresses returns count addresses from first on, with step between them.
func listAddresses(first string, count, step int) (ips []netip.Addr) {
	ip := netip.MustParseAddr(first)
	for range count {
		ips = append(ips, ip)
		for range step {
			ip = ip.Next()
		}
	}
	return ips
}

// newStatusWithFindings returns a status with the findings that find returns for each of its addresses.
func newStatusWithFindings(ips []netip.Addr, find func(i int, ip netip.Addr) []view.Finding) (s view.Status) {
	s.Members = []view.Member{{ID: "lb1"}, {ID: "lb2"}, {ID: "lb3"}}
	for i, ip := range ips {
		s.Addresses = append(s.Addresses, view.Address{IP: ip})
		s.Problems = append(s.Problems, find(i, ip)...)
	}
	return s
}

func newUnconfirmed(ip netip.Addr, text string) view.Finding {
	f := view.NewSharedFinding(view.Unconfirmed, ip.String(), "{subject} [fails|fail]").About("").At(ip)
	return f.WithError(view.ErrorCause{Key: view.CauseOtherError, Text: text})
}

func TestWhichAddressesShareANotice(t *testing.T) {
	for name, tc := range map[string]struct {
		find func(i int, ip netip.Addr) []view.Finding
		want string
	}{
		"one error among errors with an ID": {
			func(i int, ip netip.Addr) []view.Finding {
				if i == 7 {
					return []view.Finding{newUnconfirmed(ip, "locked")}
				}
				return []view.Finding{newUnconfirmed(ip, fmt.Sprintf("request %d: no %s", i, ip))}
			},
			"[192.0.2.1 (and similarly 18 other addresses) fails: request 0: no 192.0.2.1. 192.0.2.8 fails: locked.]",
		},
		"a few with another number": {
			func(i int, ip netip.Addr) []view.Finding {
				return []view.Finding{newUnconfirmed(ip, fmt.Sprint("exit status ", 1+i/17))}
			},
			"[192.0.2.1 (and 16 other addresses) fails: exit status 1. " +
				"192.0.2.18 (and 192.0.2.19, 192.0.2.20) fails: exit status 2.]",
		},
		"a member has the same error": {
			func(i int, ip netip.Addr) []view.Finding {
				found := []view.Finding{newUnconfirmed(ip, "no "+ip.String())}
				if i == 0 {
					cause := view.ErrorCause{Key: view.CauseOtherError, Text: found[0].Output}
					f := view.NewSharedFinding(view.CannotWrite, "lb1", "{subject} fails")
					found = append(found, f.WithError(cause))
				}
				return found
			},
			"[lb1 fails: no 192.0.2.1.]",
		},
		"members lack the same addresses, or fewer": {
			func(i int, ip netip.Addr) (found []view.Finding) {
				for _, member := range []string{"lb1", "lb2", "lb3"}[:3-i/10] {
					f := view.NewSharedFinding(view.AddressMissing, member, "{subject} [lacks|lack] %s", ip)
					found = append(found, f.At(ip).Advise("run %s", remedy.Commandf("add %s", ip)))
				}
				return found
			},
			"[lb1 and lb2 lack 192.0.2.1 (and 19 other addresses).\nRun.\n" +
				"    for ip in 192.0.2.{1..20}; do add $ip; done " +
				"lb3 lacks 192.0.2.1 (and 9 other addresses).\nRun.\n    for ip in 192.0.2.{1..10}; do add $ip; done]",
		},
		"one command for all names an address": {
			func(_ int, ip netip.Addr) []view.Finding {
				f := view.NewFinding(view.HolderDown, "it is down").At(ip)
				return []view.Finding{f.Advise("%s", remedy.Command("assign 192.0.2.1"))}
			},
			"[It is down.\n    assign 192.0.2.1]",
		},
	} {
		s := newStatusWithFindings(listAddresses("192.0.2.1", 20, 1), tc.find)
		if got := fmt.Sprint(s.Notices()); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tc.want)
		}
	}
}

func TestRepeatedCommandRunsForEachAddress(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	for _, ips := range [][]netip.Addr{
		listAddresses("192.0.2.1", 2, 1),
		listAddresses("192.0.2.200", 256, 1),
		listAddresses("192.0.2.0", 85, 3),
		listAddresses("2001:db8::", 256, 1),
		slices.Concat(listAddresses("192.0.2.1", 3, 7), listAddresses("2001:db8::ffee", 40, 2)),
	} {
		loop := view.AddressGroup{IPs: ips}.RepeatCommand("echo " + ips[0].String())
		printed, err := exec.CommandContext(t.Context(), "bash", "-c", string(loop)).Output()
		if got := fmt.Sprint(strings.Fields(string(printed))); err != nil || got != fmt.Sprint(ips) {
			t.Errorf("%s prints %s (%v), want %v", loop, got, err, ips)
		}
	}
}

func TestAbbreviatedCommandDoesTheSame(t *testing.T) {
	var prefixes []string
	for _, ip := range slices.Concat(listAddresses("192.0.2.250", 40, 1), listAddresses("2001:db8::1", 5, 1)) {
		prefixes = append(prefixes, netip.PrefixFrom(ip, ip.BitLen()).String())
	}
	whole := fmt.Sprintf("for ip in %s; do echo add $ip at 12:30; done", strings.Join(prefixes, " "))
	short := view.AbbreviateCommand(whole)
	want, err := exec.CommandContext(t.Context(), "sh", "-c", whole).Output()
	if err != nil {
		t.Fatal(err)
	}
	got, err := exec.CommandContext(t.Context(), "bash", "-c", short).Output()
	if err != nil || string(got) != string(want) || len(short) > 120 {
		t.Errorf("%s prints %s (%v), want %s", short, got, err, want)
	}
}

func TestLossesOfAllAddressesAreOneLine(t *testing.T) {
	s := view.Status{Members: []view.Member{{ID: "lb1"}}}
	for _, ip := range listAddresses("192.0.2.1", 20, 1) {
		next := &view.Succession{From: "lb1", To: "lb2", Loss: "lb2 lacks api"}
		s.Addresses = append(s.Addresses, view.Address{IP: ip, Holder: "lb1", Succession: next})
	}
	// With spread, a transfer is refused without --ip.
	for spread, command := range map[bool]string{
		false: "sudo buoy transfer lb1",
		true:  "for ip in 192.0.2.{1..20}; do sudo buoy transfer lb1 --ip $ip; done",
	} {
		s.Spread = spread
		if lines := s.DescribeLosses("lb1", "undo"); len(lines) != 1 || !strings.HasSuffix(lines[0], " && "+command) {
			t.Errorf("spread %v: %q", spread, lines)
		}
	}
}
