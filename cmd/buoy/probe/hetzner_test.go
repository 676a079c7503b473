package probe

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/hetznertest"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestHetznerRefuses(t *testing.T) {
	t.Parallel()
	project := hetznertest.New()
	project.AddToken("probe", secret)
	api := httptest.NewServer(project.API())
	defer api.Close()
	for want, token := range map[string]string{"no such floating IP": secret, "401 unauthorized": "x"} {
		p, err := New(Options{Cloud: Hetzner, IP: ip, Between: [2]int{101, 102}, APIURL: api.URL + "/", Token: token})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
		p.Close()
	}
}

// TestHetzner measures floating IPs of both families. In the last case the address is dead after it has moved away.
func TestHetzner(t *testing.T) {
	testutil.Slow(t)
	for name, c := range map[string]struct {
		prefix string
		ip     string
		answer func(server int64) string
		want   string
	}{
		"IPv4": {"203.0.113.10/32", "203.0.113.10", func(s int64) string { return fmt.Sprint("server ", s) }, "told apart by: body\n"},
		"IPv6": {"2001:db8:0:1::/64", "2001:db8:0:1::53", func(s int64) string { return fmt.Sprint("server ", s) }, "told apart by: body\n"},
		"dead": {"203.0.113.10/32", "203.0.113.10", func(s int64) string {
			if s == 102 {
				panic(http.ErrAbortHandler)
			}
			return "server 101"
		}, "THE NEW HOLDER HAS NOT ANSWERED after 1 of 2 moves"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			prefix, ip := netip.MustParsePrefix(c.prefix), netip.MustParseAddr(c.ip)
			project := hetznertest.New()
			project.AddToken("probe", secret)
			project.AddServer(101)
			project.AddServer(102)
			project.AddFloatingIP(netip.MustParsePrefix("198.51.100.1/32"), 0)
			project.AddFloatingIP(prefix, 101)
			project.SetLatency(500 * time.Millisecond)
			api := httptest.NewServer(project.API())
			defer api.Close()
			site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, c.answer(project.Holder(ip)))
			}))
			defer site.Close()
			p, err := New(Options{
				Cloud: Hetzner, IP: ip, Between: [2]int{101, 102}, Rounds: 1, URL: site.URL, APIURL: api.URL + "/", Token: secret,
				Poll: 20 * time.Millisecond, EffectTimeout: time.Second, Progress: t.Logf,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			p.api.postInterval = 0
			if holder, err := p.Check(t.Context()); err != nil || holder != 101 {
				t.Fatalf("Check = %d, %v", holder, err)
			}
			r, err := p.Run(t.Context())
			var text strings.Builder
			if err != nil || r.Print(&text, output.Entry) != nil || !r.Restored || project.Holder(ip) != 101 {
				t.Fatalf("%v; the holder is %d", err, project.Holder(ip))
			}
			for _, want := range []string{
				c.want, "between servers 101 and 102", "success (2 of 2 moves)", "open connections               continues (", "old, locked (",
				"an assign to the holder        422 floating_ip_assigned", "the address is back at server 101\n",
			} {
				if !strings.Contains(text.String(), want) {
					t.Errorf("no %q in\n%s", want, text.String())
				}
			}
			if m := r.Moves[0]; m.Holder == nil || *m.Holder < 500 || m.Completed == nil || *m.Completed < 500 {
				t.Errorf("the first move: %+v", m)
			}
		})
	}
}
