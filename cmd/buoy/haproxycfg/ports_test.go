package haproxycfg

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/limits"
)

func TestOmittedPortsAreNamed(t *testing.T) {
	t.Parallel()
	const lead = "`ports` takes at most 16 ports, so buoy leaves out "
	var scattered []string
	for i := range 22 {
		scattered = append(scattered, fmt.Sprintf(":%d", 100+2*i))
	}
	for binds, want := range map[string]string{
		":1-16":                                 "",
		":1-16,:16":                             "",
		":1-17":                                 lead + "17",
		":8000-8100,:443,:80,:8050":             lead + "80, 443, 8016-8100",
		":1-99999":                              lead + "17-65535",
		":1-16," + strings.Join(scattered, ","): lead + "100, 102, 104, 106, 108, 110, 112, 114, 116, 118, 120, 122, 124, 126, 128, 130, 132, 134, 136, 138 and 2 more",
	} {
		p := configured(common + "frontend www\n  bind " + binds + "\n  default_backend app\n").Propose(host)
		if got := DescribeOmittedPorts(p.OmittedPorts); got != want || len(p.Ports) != limits.MaxPorts {
			t.Errorf("%s: ports %v, and %q; want %q", binds, p.Ports, got, want)
		}
	}
}

// TestOmittedPortsOfAComparison has a host name in its bind line, so that the ports count as open.
func TestOmittedPortsOfAComparison(t *testing.T) {
	t.Parallel()
	r := configured(common + "frontend www\n  bind www:1-18\n  default_backend app\n")
	served, _ := r.ComparePorts(host, nil)
	if omitted := r.ListOmittedPorts(host); len(served) != limits.MaxPorts || !slices.Equal(omitted, []uint16{17, 18}) {
		t.Errorf("served %v, omitted %v", served, omitted)
	}
}

func TestListClientPorts(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	open := netip.MustParseAddrPort(listener.Addr().String()).Port()
	site := func(bind string) string { return "frontend www\n  bind " + bind + "\n  default_backend app\n" }
	for name, test := range map[string]struct {
		config    string
		want      [][2]uint16
		isUnknown bool
	}{
		"a site":              {config: site(fmt.Sprintf(":%d", open)), want: [][2]uint16{{open, open}}},
		"a range":             {config: site("www:8000-8100"), want: [][2]uint16{{8000, 8100}}},
		"nothing listens yet": {config: site(":1")},
		"on loopback":         {config: site(fmt.Sprintf("127.0.0.1:%d", open))},
		"a stats page":        {config: fmt.Sprintf("listen stats\n  bind :%d\n  stats enable\n", open)},
		"an unknown port":     {config: site(`":${PORT}"`), isUnknown: true},
	} {
		got, known := configured(common + test.config).ListClientPorts(host)
		if !slices.Equal(got, test.want) || known == test.isUnknown {
			t.Errorf("%s: %v, known %v; want %v", name, got, known, test.want)
		}
	}
}

func TestDescribePorts(t *testing.T) {
	for want, ports := range map[string][]uint16{"port 80": {80}, "the ports 80 and 443": {80, 443}, "the ports 25, 80 and 443": {25, 80, 443}} {
		if got := DescribePorts(ports, " and "); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestNoBindIsCopiedBetweenInsideAndOutside(t *testing.T) {
	outside, inside := netip.MustParseAddr("198.51.100.100"), netip.MustParseAddr("10.115.0.100")
	h := host
	h.LocalAddrs, h.OnOtherInterfaces = []netip.Addr{outside, inside}, []netip.Addr{inside}
	const database = "listen db\n  mode tcp\n  bind 10.115.0.100:3306\n  server one 10.0.0.1:3306\n"
	p := configured(common + "frontend www\n  bind 198.51.100.100:80\n  default_backend app\n" + database).Propose(h)
	for _, line := range p.Added {
		if strings.Contains(line.Text, ":3306") || strings.Contains(line.Text, inside.String()) {
			t.Errorf("the plan adds %q", line.Text)
		}
	}
	if !slices.Equal(p.Ports, []uint16{80, 3306}) {
		t.Errorf("ports %v", p.Ports)
	}
	p = configured(common + database).Propose(h)
	if strings.Contains(p.String(), outside.String()) || p.Monitor == "" {
		t.Errorf("with only the inside service:\n%s", describe(p))
	}
}
