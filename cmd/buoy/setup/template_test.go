package setup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrp"
	"github.com/buoy-lb/buoy/packaging"
)

const (
	ownAlert = "smtp://127.0.0.1:25/?from=buoy@example.com&to=me@example.com&starttls=no"
	// additions continue the template's list of checks.
	additions = `    fall: 5
  - {name: disk, command: [/bin/true], weight: -10}

# Tell the team.
alerts: ["` + ownAlert + `"]
hooks:
  on_fault: [/bin/echo, down]  # see the wiki
`
)

// editTemplate writes the package's template with more lines at its end, and with pairs of old and new texts replaced.
func (f *fakeMachine) editTemplate(more string, replacements ...string) string {
	f.t.Helper()
	text := f.expand(strings.NewReplacer(replacements...).Replace(packaging.Template + more))
	f.write("buoy.yaml", text)
	return text
}

// wantAdditions returns the configuration that setup has written, and wants the constant additions in it.
func (f *fakeMachine) wantAdditions() *config.Config {
	f.t.Helper()
	c, err := config.Load(f.path("buoy.yaml"))
	if err != nil {
		f.t.Fatal(err)
	}
	hasCheck := func(is func(config.Check) bool) bool { return slices.ContainsFunc(c.Checks, is) }
	if !slices.Contains(c.Alerts, ownAlert) || !slices.Equal(c.Hooks.OnFault, []string{"/bin/echo", "down"}) ||
		!hasCheck(func(c config.Check) bool { return c.Name == "disk" && c.Weight == -10 }) ||
		!hasCheck(func(c config.Check) bool { return c.Fall == 5 && c.HAProxy.Socket == f.path("admin.sock") }) {
		f.t.Errorf("an addition is missing:\n%s", c.Source)
	}
	wantTexts(f.t, c.Source, "# Tell the team.\nalerts:", "# see the wiki\nhooks:")
	return c
}

func TestFirstMachineKeepsAdditions(t *testing.T) {
	for name, save := range map[string]func(string) string{
		"plain":      func(text string) string { return text },
		"by Windows": func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeMachine(t)
			f.startHAProxy(siteConfig)
			former := save(f.editTemplate(additions+"secret_file: DIR/own-secret\ntiming: wan\nports: [PORT, 8443]\n",
				"cluster: web", "cluster: shop", "priority: 100", "priority: 150", "node:\n", "node:\n  data_dir: /srv/buoy\n"))
			f.write("buoy.yaml", former)
			f.succeeds(Options{Print: true, IPs: shared}, "", "keeps what you have added", ownAlert)
			if f.read("buoy.yaml") != former || f.read("buoy.yaml.before-setup") != "" {
				t.Fatal("--print has changed a file")
			}

			f.succeeds(Options{Yes: true, IPs: shared}, "", "as buoy.yaml.before-setup")
			c := f.wantAdditions()
			if c.Cluster != "shop" || c.Priority != 150 || c.Node.DataDir != "/srv/buoy" || c.Provider.Layer2 == nil ||
				!slices.Equal(c.Ports, []uint16{f.port, 8443}) || !strings.Contains(c.Source, "timing: wan\n") {
				t.Error(c.Source)
			}
			if f.read("buoy.yaml.before-setup") != former || f.read("own-secret") == "" || f.read("secret") != "" {
				t.Error("the backup or the secret is not where it belongs")
			}
		})
	}
}

func TestAdditionsOfAPrivateTemplateStayPrivate(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.editTemplate(additions)
	s, _ := f.prepare(Options{Yes: true, IPs: shared}, "")
	s.Machine.canDaemonRead = func(string) bool { return false }
	if err := s.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.wantAdditions()
	if info, err := os.Stat(s.Config); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}

func TestUntouchedTemplateIsOnlyReplaced(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.editTemplate("")
	shown := f.succeeds(Options{Yes: true, IPs: shared}, "")
	if strings.Contains(shown, "you have added") || f.read("buoy.yaml.before-setup") != "" {
		t.Error("setup has found additions")
	}
}

func TestJoinKeepsAdditionsButTheClustersSettings(t *testing.T) {
	f := newFakeMachine(t)
	f.shared += "timing: {heartbeat: 2s}\nalerts: ['file:/etc/buoy/alerts']\nhooks: {on_fault: [/bin/true], on_stop: [/bin/true]}\n"
	f.startHAProxy(siteConfig)
	f.editTemplate(additions+"bootstrap_expect: 3\n", "cluster: web", "cluster: shop", "# timing:", "timing:",
		"digitalocean: {}", "digitalocean: {verify_interval: 30s}")
	inviteTo(f)
	f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, "", "replace those of the cluster: hooks.on_fault.",
		"not keep your cluster:", "not keep your timing:", "not keep your bootstrap_expect:",
		"not keep your provider.digitalocean.verify_interval: the provider is layer2")
	if c := f.wantAdditions(); c.Cluster != "web" || c.Timing.Heartbeat != 2*time.Second || len(c.Alerts) != 2 || c.Hooks.OnStop == nil {
		t.Error(c.Source)
	}
}

func TestJoinKeepsTheClustersKeysOfTheSameProvider(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.shared = "cluster: web\nfloating_ips: [203.0.113.10]\n" +
		"provider: {hetzner: {verify_interval: 30s, metadata_url: 'http://127.0.0.1:1/'}}\n"
	f.editTemplate("", "digitalocean: {}", "hetzner: {}")
	inviteTo(f)
	shown := f.succeeds(Options{Print: true, CodeFile: f.path("code")}, "", "verify_interval: 30s")
	if strings.Contains(shown, "does not keep") {
		t.Error("the provider is said to be dropped")
	}
}

func TestMigrationKeepsAdditions(t *testing.T) {
	f := newMachineWithKeepalived(t, vrrp.UsualUnit, mailSettings)
	f.editTemplate(additions)
	f.succeeds(Options{Yes: true}, "")
	if c := f.wantAdditions(); len(c.Alerts) != 2 {
		t.Error(c.Source)
	}
}

func TestWitnessKeepsWhatApplies(t *testing.T) {
	f := newFakeMachine(t)
	f.editTemplate(additions, "node:\n", "node:\n  role: witness\n")
	inviteTo(f)
	f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, "", "not keep your checks.disk: this machine is a witness")
	if c, err := config.Load(f.path("buoy.yaml")); err != nil || c.Node.Role != config.RoleWitness || len(c.Alerts) != 1 || c.Checks != nil {
		t.Errorf("%v\n%s", err, f.read("buoy.yaml"))
	}
}

func TestMonitorOfTheTemplateStaysIfItWorks(t *testing.T) {
	for path, want := range map[string]string{"/alive?k=hush": "/alive?k=hush", "/gone": "/alive"} {
		f := newFakeMachine(t)
		f.startHAProxy(siteConfig + "  monitor-uri /alive\n")
		f.editTemplate("", ":80/buoy-health", ":PORT"+path)
		shown := f.succeeds(Options{Print: true, IPs: shared}, "") + f.succeeds(Options{Yes: true, IPs: shared}, "")
		c, err := config.Load(f.path("buoy.yaml"))
		if err != nil || !strings.HasSuffix(c.Checks[0].HAProxy.Monitor, want) || strings.Contains(shown, "hush") {
			t.Errorf("%s: %v\n%s", path, err, f.read("buoy.yaml"))
		}
	}
}

func TestMistakeInTheTemplateChangesNothing(t *testing.T) {
	nextLine := fmt.Sprintf("buoy.yaml:%d:", strings.Count(packaging.Template, "\n")+1)
	for line, want := range map[string]string{
		"hooks: {on_fualt: [/bin/true]}":               nextLine + "9: hooks.on_fualt: unknown key",
		"checks: [{name: disk, command: [/bin/true]}]": nextLine + "1: checks: given twice",
		"floating_ips: [10.114.0.77]":                  nextLine + "1: floating_ips: given twice",
		"spread: true":                                 "buoy.yaml does not fit this cluster: spread: found true",
	} {
		f := newFakeMachine(t)
		f.startHAProxy(siteConfig)
		former := f.editTemplate(line + "\n")
		f.fails(Options{Yes: true, IPs: shared}, "", want)
		if f.wantActions(); f.read("buoy.yaml") != former {
			t.Errorf("%s: buoy.yaml has changed", line)
		}
	}
}

// TestUnkeptAdditionsAreNamed: with peers, a second run would wait for a cluster that nobody creates.
func TestUnkeptAdditionsAreNamed(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.editTemplate("pair: true\npeers: [10.114.0.3]\nsecret_file: DIR/secret\n",
		"digitalocean: {}", "hetzner:", "priority:", "# lb1 is the faster one.\npriority:")
	f.errors["daemon-reload"] = errors.New("interrupted")
	f.fails(Options{Yes: true, IPs: shared}, "", "not keep your pair:", "not keep your peers:", "not keep your provider.hetzner:")
	clear(f.errors)
	f.succeeds(Options{Yes: true, IPs: shared}, "", "cluster web is formed")
	wantTexts(t, f.read("buoy.yaml"), "# lb1 is the faster one.\n")
}

func TestTokenGoesWhereTheTemplateSays(t *testing.T) {
	f := newFakeMachine(t)
	f.editTemplate("", "digitalocean: {}", "digitalocean: {token_file: DIR/own-token}")
	s, _ := f.prepare(Options{}, "")
	_, template, err := readConfig(s.Config)
	p := &plan{}
	s.planTokenFile(p, &machineFacts{cloud: clouds.Of("digitalocean"), template: template}, &account{token: "dop_v1_good"})
	if err != nil || len(p.files) != 1 || p.files[0].Path != f.path("own-token") {
		t.Errorf("%v, %v", p.files, err)
	}
}
