package setup

import (
	"context"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/test/testutil"
)

// answering returns a run at a terminal where this text is typed.
func answering(t *testing.T, o Options, typed string) (*Setup, *strings.Builder) {
	t.Helper()
	s, shown := newSetup(t, o)
	keyboard, terminal := testutil.Terminal(t)
	s.Terminal.In = terminal
	if _, err := keyboard.WriteString(typed); err != nil {
		t.Fatal(err)
	}
	return s, shown
}

// TestCodeOrToken: one question finds out whether this is the first machine.
func TestCodeOrToken(t *testing.T) {
	const code, token = "DKP4-YBP7-APT3-G4BJ-9V43-GN7D-72P0@10.114.0.2:7400", "dop_v1_0123"
	balancer, own := droplet(), droplet()
	balancer.haproxy, own.haproxy = &haproxycfg.Running{}, &haproxycfg.Running{}
	own.cloud = clouds.Cloud{}
	for name, test := range map[string]struct {
		m           *machineFacts
		o           Options
		typed       string
		code, token string
		asks        string
	}{
		"a code":                {balancer, Options{}, code + "\n", code, "", "Code or API token: "},
		"without dashes":        {balancer, Options{}, "dkp4ybp7apt3g4bj9v43gn7d72p0\n", "dkp4ybp7apt3g4bj9v43gn7d72p0", "", "Code or API token: "},
		"a token, after Enter":  {balancer, Options{}, "\n" + token + "\n", "", token, "Code or API token: "},
		"no cloud":              {own, Options{}, "", "", "", ""}, // chooseFreeAddresses asks
		"a witness":             {droplet(), Options{}, code + "\n", code, "", "Code from a balancer: "},
		"the member is known":   {balancer, Options{Join: "10.114.0.2:7400"}, "", "", "", ""},
		"flags of the first":    {balancer, Options{TokenFile: "/root/token"}, "", "", "", ""},
		"nothing must be asked": {balancer, Options{Yes: true}, "", "", "", ""},
	} {
		s, shown := answering(t, test.o, test.typed)
		if err := s.readCodeOrToken(t.Context(), test.m); err != nil || s.code != test.code || s.token != test.token {
			t.Errorf("%s: code %q, token %q, %v", name, s.code, s.token, err)
		}
		if !strings.Contains(shown.String(), test.asks) || (test.asks == "" && shown.Len() > 0) {
			t.Errorf("%s: shown %q", name, shown)
		}
	}
}

// TestCodeOrAddress: without a cloud, one question finds out whether this is the first machine. Mistakes lead to it again.
func TestCodeOrAddress(t *testing.T) {
	const code = "DKP4-YBP7-APT3-G4BJ-9V43-GN7D-72P0@10.114.0.2:7400"
	for typed, want := range map[string]string{
		"":                "on eth0 as the floating IP.\nCode or free address: ",
		"\n":              "docs/command.md\nCode or free address: ",
		"10.114.0.300\n":  "\"10.114.0.300\" is neither a code nor an IP address.\nCode or free address: ",
		"192.0.2.1\n":     "192.0.2.1 is not in 10.114.0.0/24.\nCode or free address: ",
		"10.114.0.2/24\n": "10.114.0.2 is this machine's own address, and the balancers share another one.\nCode or free address: ",
		"10.114.0.255\n":  "10.114.0.255 stands for the whole network, and no machine can have it.\nCode or free address: ",
		"10.114.0.0\n":    "10.114.0.0 stands for the whole network, and no machine can have it.\nCode or free address: ",
	} {
		s, shown := answering(t, Options{}, typed+code+"\n")
		if _, err := s.chooseFreeAddresses(t.Context(), &machineFacts{}, "eth0", netip.MustParsePrefix("10.114.0.2/24")); err != nil || s.code != code {
			t.Errorf("%q: code %q, %v", typed, s.code, err)
		}
		if !strings.HasSuffix(shown.String(), want) {
			t.Errorf("%q: shown %q, want %q at its end", typed, shown, want)
		}
	}
}

// TestCodeIsAskedForAgain: whatever is wrong with a code that somebody types, the next one may be right.
func TestCodeIsAskedForAgain(t *testing.T) {
	member, _ := newMember(t)
	code, _, err := member.Invite(func(context.Context, peernet.InviteRequest) (peernet.InviteAnswer, error) {
		return peernet.InviteAnswer{Cluster: "web"}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	right := peernet.WithAddress(code, member.API().Addr().String())
	for typed, want := range map[string]string{
		code[:20]:           "This is not a code: a character is wrong or missing.\n",
		code:                "This code does not say which machine has printed it.\nAdd that machine's address: CODE@ADDR:7400.\n",
		code + "@127.0.0.1": "This code does not say which machine has printed it.\n",
		code + "@" + testutil.FreePort(t).String(): "127.0.0.1 does not answer on port ",
	} {
		s, shown := answering(t, Options{}, right+"\n")
		s.code = typed
		if answer, err := s.redeemCode(t.Context(), droplet()); err != nil || answer.Cluster != "web" || !strings.Contains(shown.String(), want) {
			t.Errorf("%s: %+v, %v, shown %q, want %q", typed, answer, err, shown, want)
		}
	}
}

// TestTokenIsAskedForAgain: a token with an arrow key in it cannot be sent, and the answer is still hidden.
func TestTokenIsAskedForAgain(t *testing.T) {
	s, shown := answering(t, Options{}, "dop_v1_\x1b[A\ndop_v1_good\n")
	_, err := s.promptForToken(t.Context(), dropletInFakeCloud(t), "")
	if want := "This token contains an invisible character (U+001B); remove it.\nPlease paste another one."; err != nil || !strings.Contains(shown.String(), want) {
		t.Errorf("%v, shown %q, want %q", err, shown, want)
	}
}

// dropletInFakeCloud returns a machine whose cloud accepts the token dop_v1_good.
func dropletInFakeCloud(t *testing.T) *machineFacts {
	cloud := dotest.New(dotest.Options{})
	t.Cleanup(cloud.Close)
	cloud.AddToken("web", "dop_v1_good", dotest.AssignScopes()...)
	cloud.AddDroplet(dotest.Droplet{ID: 101, Name: "lb1", Region: "nyc3"})
	api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(101))
	t.Cleanup(api.Close)
	t.Cleanup(metadata.Close)
	m := droplet()
	m.config = &config.Config{Provider: config.Provider{Cloud: &config.Cloud{APIURL: api.URL, MetadataURL: metadata.URL, Instance: "101"}}}
	return m
}

// TestRefusedTokenIsReplaced: the file of an earlier run may have a token that was revoked since.
func TestRefusedTokenIsReplaced(t *testing.T) {
	s, _ := answering(t, Options{}, "dop_v1_good\n")
	m := dropletInFakeCloud(t)
	for old, want := range map[string]int{"dop_v1_revoked\n": 1, "dop_v1_good\n": 0} {
		if err := os.WriteFile(s.pathBesideConfig("do-token"), []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		a, err := s.openAccount(t.Context(), m)
		if err != nil {
			t.Fatal(err)
		}
		p := &plan{}
		if s.planSecretFile(p, "do-token", a.token); len(p.files) != want || a.token != "dop_v1_good" {
			t.Errorf("with %s there, setup writes %v", old, p.files)
		}
	}
}

// TestWrongFlags: a name or an address that cannot be right is neither ignored nor written into a file.
func TestWrongFlags(t *testing.T) {
	s, _ := newSetup(t, Options{Name: "lb_1", Listen: addr("0.0.0.0")})
	if name, err := s.findName(t.Context(), droplet()); err == nil {
		t.Errorf("--name lb_1: the name is %s", name)
	}
	if private, err := s.findPrivateAddr(t.Context(), droplet()); err == nil {
		t.Errorf("--listen 0.0.0.0: the address is %s", private)
	}
}

// TestChooseLine: an answer is a number or an address, and anything else leads to the question again.
func TestChooseLine(t *testing.T) {
	lines := []string{"203.0.113.9, here", "203.0.113.10, free"}
	for typed, want := range map[string]int{"\n": 0, "2\n": 1, "203.0.113.10\n": 1, "3\n203.0.113\n1\n": 0} {
		s, shown := answering(t, Options{}, typed)
		if got, err := s.promptForChoice(t.Context(), "Which address?", lines, "--ip"); err != nil || got != want {
			t.Errorf("%q: %d, %v\n%s", typed, got, err, shown)
		}
	}
}

// TestPrivateAddresses: an address that keepalived moves is no machine's own, and a machine may have IPv6 alone.
func TestPrivateAddresses(t *testing.T) {
	for own, want := range map[string]string{
		"127.0.0.1/8 10.114.0.2/24 10.114.0.200/32 fd00::2/64": "10.114.0.2",
		"::1/128 fe80::1/64 fd00::2/64 2001:db8::2/64":         "fd00::2",
		"203.0.113.4/24": "",
	} {
		var all []netip.Prefix
		for p := range strings.FieldsSeq(own) {
			all = append(all, netip.MustParsePrefix(p))
		}
		if got := strings.Join(filterPrivateAddrs(all, []netip.Addr{addr("10.114.0.200")}), " "); got != want {
			t.Errorf("%s: %q, want %q", own, got, want)
		}
	}
}

// TestPrintAsksNothing: what only --yes or an answer permits is no question of --print.
func TestPrintAsksNothing(t *testing.T) {
	s, out := newSetup(t, Options{Print: true})
	if err := s.confirmOrStop(t.Context(), "Continue?", false); err != nil {
		t.Error(err)
	}
	p := &plan{haproxy: haproxycfg.Plan{ManualReason: "Puppet writes it", Added: []haproxycfg.Line{{Text: "monitor-uri /buoy-health"}}}}
	if err := s.confirmPlan(t.Context(), p); err == nil || !strings.Contains(out.String(), "does not change haproxy.cfg: Puppet writes it") || strings.Contains(out.String(), "would") {
		t.Errorf("%v\n%s", err, out)
	}
}
