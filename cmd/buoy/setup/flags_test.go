package setup

import (
	"context"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/internal/view"
)

var noticePattern = regexp.MustCompile(`(--[a-z0-9-]+) was not applied: `)

// wantNotices checks that shown has a notice for exactly these flags.
func wantNotices(t *testing.T, shown string, want ...string) {
	t.Helper()
	var got []string
	for _, match := range noticePattern.FindAllStringSubmatch(shown, -1) {
		got = append(got, match[1])
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("notices for %q, want %q", got, want)
	}
}

// newConfiguredMachine returns a machine that has its files and is in no cluster, as after `buoy leave` or a setup that stopped
// halfway.
func newConfiguredMachine(t *testing.T) *fakeMachine {
	t.Helper()
	f := newFakeMember(t)
	f.startHAProxy(siteConfig + monitorLine)
	_, secret := newMember(t)
	f.write("secret", secret)
	f.write("buoy.yaml", f.read("buoy.yaml")+"secret_file: "+f.path("secret")+"\n")
	f.status = &view.Status{Self: "lb1", Cluster: "web"}
	return f
}

func newFakeWitness(t *testing.T) *fakeMachine {
	t.Helper()
	f := newFakeMember(t)
	f.write("buoy.yaml", "cluster: web\nnode: {id: lb1, listen: 10.114.0.2, role: witness}\n")
	f.status.Addresses[0].Holder = "lb2"
	return f
}

// TestEachOptionOnAMember fails for a new field of Options until somebody has decided what it does on a member.
func TestEachOptionOnAMember(t *testing.T) {
	tests := map[string]struct {
		value  any
		notice string // "" if the option takes effect, or setup fails
		shown  string
	}{
		"Join":      {"127.0.0.1:1", "--join", "sudo buoy leave"},
		"Name":      {"lb9", "--name", "node.id"},
		"Listen":    {addr("10.114.0.9"), "--listen", "node.listen"},
		"IPs":       {[]netip.Addr{addr("203.0.113.10"), addr("203.0.113.11")}, "--ip", "floating_ips"},
		"Witness":   {true, "--witness", "node.role"},
		"TakeOver":  {true, "--take-over", "sudo buoy transfer"},
		"Layer2":    {true, "--layer2", "provider"},
		"Replace":   {true, "--replace", "sudo buoy remove"},
		"CodeFile":  {"missing", "--code-file", "sudo buoy leave"},
		"NoToken":   {true, "--no-token", "sudo buoy invite --no-token"},
		"TokenFile": {"new", "", "buoy now uses the new token"},
		"Pair":      {true, "", "a pair cannot work here"},
		"Yes":       {true, "", complete},
		"Print":     {true, "", complete},
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Options]()) {
		t.Run(field.Name, func(t *testing.T) {
			test, isKnown := tests[field.Name]
			if !isKnown {
				t.Fatal("apply this option on a member, or give it a notice in printUnappliedFlags; then add it to this test")
			}
			f := newFakeMember(t)
			f.moveToDigitalOcean()
			f.status.Addresses[0].Holder = "lb2"
			var o Options
			reflect.ValueOf(&o).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(test.value))
			shown, err := f.run(o, "")
			wantTexts(t, shown, test.shown)
			wantNotices(t, shown, strings.Fields(test.notice)...)
			if test.notice != "" && err != nil {
				t.Errorf("a notice changes the exit status: %v", err)
			}
		})
	}
}

// Configuration management runs the command that has set up the machine again and again.
func TestFlagsThatAreInEffect(t *testing.T) {
	f := newFakeMember(t)
	f.write("code", "USED@10.114.0.3:7400")
	for _, o := range []Options{
		{Name: "lb1.example.com", IPs: shared, Layer2: true, TakeOver: true, NoToken: true},
		{Join: "10.114.0.3:7400", Replace: true},
		{CodeFile: f.path("code"), Replace: true},
	} {
		wantNotices(t, f.succeeds(o, ""))
	}
	wantNotices(t, newFakeWitness(t).succeeds(Options{Witness: true, IPs: shared}, ""))
}

func TestFlagsInOtherStates(t *testing.T) {
	other := []netip.Addr{addr("10.114.0.101")}
	t.Run("the first machine", func(t *testing.T) {
		f := newFakeMachine(t)
		f.startHAProxy(siteConfig + monitorLine)
		f.write("empty", "")
		f.fails(Options{Yes: true, IPs: other, CodeFile: f.path("empty")}, "")
		f.wantActions()
		shown := f.succeeds(Options{Yes: true, Name: "lb9", IPs: other, TakeOver: true, Layer2: true, Replace: true, TokenFile: "token"}, "")
		wantNotices(t, shown, "--replace", "--token-file")
	})
	t.Run("a machine that joins", func(t *testing.T) {
		f := newFakeMachine(t)
		f.startHAProxy(siteConfig + monitorLine)
		inviteTo(f, peernet.InviteMember{Name: "lb2"})
		shown := f.succeeds(Options{Yes: true, CodeFile: f.path("code"), IPs: other, TakeOver: true, Replace: true}, "")
		wantNotices(t, shown, "--ip", "--replace", "--take-over")
	})
	t.Run("a witness", func(t *testing.T) {
		wantNotices(t, newFakeWitness(t).succeeds(Options{IPs: other, TokenFile: "token", Layer2: true}, ""), "--ip", "--token-file", "--layer2")
	})
	t.Run("a machine that has only its files", func(t *testing.T) {
		shown := newConfiguredMachine(t).succeeds(Options{Yes: true, Name: "lb9", Listen: addr("10.114.0.9"), IPs: other, CodeFile: "missing"}, "")
		wantNotices(t, shown, "--name", "--listen", "--ip", "--code-file")
	})
	t.Run("with --bridge", func(t *testing.T) {
		f := newFakeMember(t)
		f.moveToDigitalOcean()
		f.startHAProxy(siteConfig + monitorLine)
		s, shown := f.prepare(Options{Yes: true, IPs: other, NoToken: true}, "")
		if err := s.Bridge(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantNotices(t, shown.String(), "--ip", "--no-token")
	})
	t.Run("with a token from systemd", func(t *testing.T) {
		f := newFakeMember(t)
		f.moveToDigitalOcean()
		s, shown := f.prepare(Options{TokenFile: "new"}, "")
		s.Machine.credentialDir = f.dir
		if err := s.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantNotices(t, shown.String(), "--token-file")
		f.wantToken(oldToken)
	})
}

func TestNoticesClaimOnlyWhatIsKnown(t *testing.T) {
	// A host name may well stand for a member.
	newFakeMember(t).succeeds(Options{Join: "localhost:1"}, "", "--join was not applied: lb1 is already in cluster web. To join")

	f := newFakeMachine(t)
	f.shared = "cluster: web\n"
	inviteTo(f, peernet.InviteMember{Name: "lb2"})
	f.succeeds(Options{Yes: true, Witness: true, CodeFile: f.path("code"), IPs: shared}, "", "--ip was not applied: a witness gets the addresses")
}

func TestFormerMemberJoinsWithACodeFile(t *testing.T) {
	f := newConfiguredMachine(t)
	_, member := inviteTo(f)
	wantNotices(t, f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, ""))
	f.wantActions("daemon-reload", "enable --now buoy.service", "join "+member+", replace false")
}

// The member that issued the code may be down by now, or may have been replaced.
func TestStoppedMemberDoesNotJoinAgainWithItsCode(t *testing.T) {
	for inviter, notices := range map[string][]string{"10.114.0.3:7400": nil, "10.114.0.9:7400": {"--code-file"}} {
		f := newConfiguredMachine(t)
		f.write("code", "USED@"+inviter)
		f.status = nil
		s, shown := f.prepare(Options{Yes: true, CodeFile: f.path("code")}, "")
		s.Machine.systemctl = func(ctx context.Context, args ...string) error {
			if slices.Contains(args, "buoy.service") {
				f.becomeMember(3)
			}
			return f.systemctl(ctx, args...)
		}
		if err := s.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantNotices(t, shown.String(), notices...)
		f.wantActions("daemon-reload", "enable --now buoy.service")
		if f.read(pendingFile) != "" {
			t.Error("a join is still pending")
		}
	}
}

func TestStoppedMemberDoesNotTakeOver(t *testing.T) {
	f := newConfiguredMachine(t)
	f.status = nil
	s, shown := f.prepare(Options{Yes: true, TakeOver: true}, "")
	s.Machine.systemctl = func(ctx context.Context, args ...string) error {
		if slices.Contains(args, "buoy.service") {
			f.becomeMember(3)
			f.status.Addresses[0].Holder = "lb2"
		}
		return f.systemctl(ctx, args...)
	}
	if err := s.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantNotices(t, shown.String(), "--take-over")
}

func TestGlobalFlags(t *testing.T) {
	f := newFakeMember(t)
	s, shown := f.prepare(Options{Yes: true}, "")
	s.Machine.unitMentions = func(context.Context, string) bool { return false }
	if err := s.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantNotices(t, shown.String(), "--config")

	f.status, s.Socket = nil, "/run/other.sock"
	if err := s.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "no daemon answers at /run/other.sock") {
		t.Errorf("with a wrong socket: %v", err)
	}
	f.wantActions()
}

func TestTimeoutSaysWhatSetupWaitedFor(t *testing.T) {
	s, _ := newFakeMachine(t).prepare(Options{}, "")
	synctest.Test(t, func(t *testing.T) {
		err := s.awaitStatus(t.Context(), time.Minute, "waiting for the daemon to answer", isCaughtUp)
		wantTexts(t, err.Error(), "timed out after 1m0s waiting for the daemon to answer", "journalctl")
	})
}

func TestTooManyAddressesAreRefused(t *testing.T) {
	var o Options
	for ip := netip.MustParseAddr("10.114.1.0"); len(o.IPs) < 257; ip = ip.Next() {
		o.IPs = append(o.IPs, ip)
	}
	newFakeMachine(t).fails(o, "", "--ip: found 257 addresses; allowed: at most 256")
}
