package setup

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/prompt"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// newSetup returns a run without a terminal, for a buoy.yaml in a folder of its own.
func newSetup(t *testing.T, o Options) (*Setup, *strings.Builder) {
	t.Helper()
	out := &strings.Builder{}
	s := &Setup{Options: o, Config: filepath.Join(t.TempDir(), "buoy.yaml"), Out: out, Machine: ThisMachine()}
	s.Terminal = prompt.Terminal{In: strings.NewReader(""), Out: out}
	return s, out
}

func addr(text string) netip.Addr { return netip.MustParseAddr(text) }

// droplet is a machine in DigitalOcean that has no HAProxy.
func droplet() *machineFacts {
	return &machineFacts{cloud: clouds.Of("digitalocean"), place: assigner.Place{Instance: "101", Region: "nyc3"}, name: "lb1", private: addr("10.114.0.2")}
}

func TestChooseAddresses(t *testing.T) {
	here := assigner.Address{IP: addr("203.0.113.10"), Holder: "101", Region: "nyc3", Here: true}
	free := assigner.Address{IP: addr("203.0.113.11"), Region: "nyc3", Here: true}
	far := assigner.Address{IP: addr("198.51.100.7"), Region: "fra1"}
	for name, test := range map[string]struct {
		all  []assigner.Address
		ips  []netip.Addr
		want string // the address or the error
	}{
		"one":                    {[]assigner.Address{far, here}, nil, "203.0.113.10"},
		"named":                  {[]assigner.Address{far, here, free}, []netip.Addr{free.IP}, "203.0.113.11"},
		"several, nobody to ask": {[]assigner.Address{here, free}, nil, "--ip is needed"},
		"elsewhere":              {[]assigner.Address{far}, nil, "no floating IP in nyc3 (198.51.100.7 is in fra1, and cannot leave it); create one in DigitalOcean's console"},
		"none":                   {nil, nil, "no floating IP in nyc3; create"},
		"named, and elsewhere":   {[]assigner.Address{far}, []netip.Addr{far.IP}, "198.51.100.7 is not available to this droplet"},
	} {
		s, _ := newSetup(t, Options{IPs: test.ips})
		got, err := s.chooseAddresses(t.Context(), droplet(), &account{addresses: test.all})
		text := ""
		if err != nil {
			text = err.Error()
		} else if len(got) == 1 {
			text = got[0].IP.String()
		}
		if !strings.Contains(text, test.want) {
			t.Errorf("%s: %q, want %q", name, text, test.want)
		}
	}
}

// TestRefusedTokens: each refusal is a sentence about the token.
func TestRefusedTokens(t *testing.T) {
	for want, refusal := range map[string]cloudhttp.APIError{
		"DigitalOcean refuses this token (401)":                                             {Status: 401},
		"this token lacks droplet:read (403); create one with the scope reserved_ip:update": {Status: 403, Scope: "droplet:read"},
		"this token lacks rights (403); create one with the scope":                          {Status: 403},
	} {
		if got := explainAPIError(droplet(), &refusal).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestComposedWitness: what a witness gets is a whole configuration, and needs nothing of the cloud.
func TestComposedWitness(t *testing.T) {
	s, _ := newSetup(t, Options{Witness: true, Join: "10.114.0.3:7400"})
	p := &plan{action: actionJoin}
	if err := p.composeFiles(t.Context(), s, droplet(), "cluster: web\ntiming: wan\n"); err != nil {
		t.Fatal(err)
	}
	c, err := config.Parse(s.Config, []byte(p.config))
	if err != nil || c.Node.Role != config.RoleWitness || c.Node.ID != "lb1" || c.Node.Listen.String() != "10.114.0.2:7400" {
		t.Errorf("%+v, %v\n%s", c, err, p.config)
	}
	if got := strings.Join(s.describeSteps(p), ", "); got != "enable and start buoy, join 10.114.0.3:7400" {
		t.Errorf("steps: %s", got)
	}
}

// TestAdopt: a file that is here already is neither replaced nor ignored.
func TestAdopt(t *testing.T) {
	s, _ := newSetup(t, Options{})
	file := peernet.InviteFile{Path: s.pathBesideConfig("secret"), Text: "theirs\n"}
	p := &plan{}
	if err := s.planClusterFile(p, file); err != nil || len(p.files) != 1 {
		t.Errorf("a new file: %v, %v", p.files, err)
	}
	for text, want := range map[string]string{"theirs": "", "ours\n": "differs from the cluster's"} {
		if err := os.WriteFile(file.Path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p := &plan{}
		err := s.planClusterFile(p, file)
		if len(p.files) != 0 || (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%q is there: %v, %v", text, p.files, err)
		}
	}
}

func TestLacks(t *testing.T) {
	if err := checkNeededFiles([]string{"/bin/sh"}, "a file", "copy them"); err != nil {
		t.Error(err)
	}
	err := checkNeededFiles([]string{"/bin/sh", "/etc/buoy/hook.sh"}, "a file", "copy them")
	if err == nil || !strings.Contains(err.Error(), "not on this machine: /etc/buoy/hook.sh;") {
		t.Error(err)
	}
}

// TestShowRules: the operator sees what to change, and nothing if there is nothing.
func TestShowRules(t *testing.T) {
	s, out := newSetup(t, Options{})
	if s.printRules(haproxycfg.Plan{}); out.Len() > 0 {
		t.Errorf("without rules: %s", out)
	}
	s.printRules(haproxycfg.Plan{ManualReason: "a tool writes it", Rules: []haproxycfg.Line{
		{Section: "frontend www", Old: "tcp-request connection track-sc0 src", Text: "tcp-request session track-sc0 src"},
	}})
	const want = "reload HAProxy:\n\n   frontend www\n  -    tcp-request connection track-sc0 src\n  +    tcp-request session track-sc0 src\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %s\nwant %s", out, want)
	}
}

// TestNameOfAMember: two machines cannot have one name, unless one replaces the other.
func TestNameOfAMember(t *testing.T) {
	members := []peernet.InviteMember{{Name: "lb1", Address: "10.114.0.3:7400", Answers: true}}
	s, _ := newSetup(t, Options{})
	if err := s.chooseUniqueName(t.Context(), droplet(), &plan{}, members); err == nil || !strings.Contains(err.Error(), "--name is needed") {
		t.Errorf("a name that is taken: %v", err)
	}
	members[0].Answers = false
	if err := s.chooseUniqueName(t.Context(), droplet(), &plan{}, members); err == nil || !strings.Contains(err.Error(), "--replace is needed") {
		t.Errorf("the name of a dead member: %v", err)
	}
	s.Replace = true
	if err := s.chooseUniqueName(t.Context(), droplet(), &plan{}, members); err != nil {
		t.Error(err)
	}
}

// TestPrintHidesSecrets: --print shows which files there would be, and not what is in them.
func TestPrintHidesSecrets(t *testing.T) {
	s, out := newSetup(t, Options{Print: true})
	p := &plan{config: "cluster: web\n", files: []peernet.InviteFile{{Path: "/etc/buoy/secret", Text: "hunter2"}}}
	if err := s.confirmPlan(t.Context(), p); err != nil || strings.Contains(out.String(), "hunter2") || !strings.Contains(out.String(), "/etc/buoy/secret") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestRefusalInSetup: what the daemon refuses is said in the words of setup.
func TestRefusalInSetup(t *testing.T) {
	for want, refusal := range map[string]error{
		`why; to join its cluster, run "sudo buoy setup --join 10.114.0.2"; to move the address here, run "sudo buoy setup --take-over"`: fsm.Refuse(fsm.RefusedOtherCluster, "10.114.0.2:7400", "why", "; buoy join"),
		`run "sudo buoy setup --join 10.114.0.2:7500"`:                fsm.Refuse(fsm.RefusedOtherCluster, "10.114.0.2:7500", "why", "; buoy join"),
		`why; if that is a member, run "sudo buoy setup --join ADDR"`: fsm.Refuse(fsm.RefusedAddressTaken, "", "why", "; buoy join"),
		`why; try again when`:      fsm.Refuse(fsm.RefusedAddressMoving, "", "why", "; buoy join"),
		`a refusal without a kind`: fsm.Refusef(`a refusal without a kind`),
	} {
		if got := explainInit(refusal).Error(); !strings.Contains(got, want) || strings.Contains(got, "buoy join") {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

// newMember returns a member of cluster web, and its secret.
func newMember(t *testing.T) (member *peernet.Port, secret string) {
	t.Helper()
	secret, err := peernet.GenerateSecret()
	if err != nil {
		t.Fatal(err)
	}
	secrets, err := peernet.ParseSecrets([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	id, err := peernet.NewIdentity(secrets, "web", "lb1")
	if err != nil {
		t.Fatal(err)
	}
	member, err = peernet.Listen(t.Context(), peernet.Config{Listen: "127.0.0.1:0", Identity: id})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = member.Close() })
	return member, secret
}

// TestFilesOfAnotherCluster: setup has begun here, and meanwhile another machine has become the first one. This one joins it
// with a code. Files that somebody has written stay, and so do those of a member that is stopped.
func TestFilesOfAnotherCluster(t *testing.T) {
	member, theirs := newMember(t)
	ours, _ := peernet.GenerateSecret()
	for name, test := range map[string]struct {
		secret, text string
		status       *view.Status
		want         bool
	}{
		"another secret":      {ours, config.SetupHeader, &view.Status{}, true},
		"the same secret":     {theirs, config.SetupHeader, &view.Status{}, false},
		"written by somebody": {ours, "# mine", &view.Status{}, false},
		"no daemon runs":      {ours, config.SetupHeader, nil, false},
	} {
		s, _ := newSetup(t, Options{Join: member.API().Addr().String()})
		m := droplet()
		m.status, m.config = test.status, &config.Config{Cluster: "web", SecretFile: s.pathBesideConfig("secret")}
		for path, text := range map[string]string{s.Config: test.text, m.config.SecretFile: test.secret} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.belongsToOtherCluster(t.Context(), m); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
