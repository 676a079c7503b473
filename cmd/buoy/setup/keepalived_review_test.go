package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/config/keepalived"
	"github.com/buoy-lb/buoy/internal/vrrp"
)

// formatInstance returns a vrrp_instance in which settings begin on the second line.
func formatInstance(name, address, settings string) string {
	return fmt.Sprintf("vrrp_instance %s {\n%s\ninterface eth0\nvirtual_ipaddress {\n%s\n}\n}\n", name, settings, address)
}

// formatScript returns a vrrp_script of three lines.
func formatScript(name, command string) string {
	return fmt.Sprintf("vrrp_script %s {\nscript \"%s\"\n}\n", name, command)
}

func newMachineWithConf(t *testing.T, conf string) *fakeMachine {
	t.Helper()
	f := newMachineWithKeepalived(t, vrrp.UsualUnit, "")
	f.write("inner.conf", conf)
	return f
}

const (
	secretCheck = "/usr/bin/curl -f -u monitor:hush http://127.0.0.1/"
	secretHook  = `notify_fault "/usr/bin/curl -d down https://hooks.slack.com/services/T0/B0/hush"`
	tracksApp   = "track_script {\napp\n}"
)

func TestMigrationStopsAtALoss(t *testing.T) {
	var manyScripts, manyNames string
	for n := range config.MaxChecks + 1 {
		manyScripts += formatScript(fmt.Sprint("c", n), fmt.Sprint("/bin/true ", n))
		manyNames += fmt.Sprint("c", n, "\n")
	}
	for name, c := range map[string]struct {
		conf  string
		texts []string
	}{
		"a check": {
			formatScript("app", secretCheck) + formatInstance("A", "10.114.0.100", tracksApp),
			[]string{"inner.conf:1: the command of the check app", "into a script"},
		},
		"a hook": {
			formatInstance("A", "10.114.0.100", secretHook),
			[]string{"inner.conf:2: the command of notify_fault", "into a script"},
		},
		"both": {
			formatScript("app", secretCheck) + formatInstance("A", "10.114.0.100", secretHook+"\n"+tracksApp),
			[]string{"inner.conf:1: ", "inner.conf:5: "},
		},
		"the arguments of claim": {
			formatInstance("A", "203.0.113.10", `notify_master "/opt/move-ip --token=hush 203.0.113.10"`),
			[]string{"inner.conf:2: the command that moves the address", "into a script"},
		},
		"too many checks": {
			manyScripts + formatInstance("A", "10.114.0.100", "track_script {\n"+manyNames+"}"),
			[]string{fmt.Sprintf("inner.conf:%d: ", 3*config.MaxChecks+1), "let one script do several checks"},
		},
		"a second program": {
			formatInstance("A", "10.114.0.100", `notify_fault "/bin/echo A"`) + formatInstance("B", "10.114.0.101", `notify_fault "/bin/echo B"`),
			[]string{"inner.conf:9: buoy runs only one program for notify_fault, and inner.conf:2", "let one script call both"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMachineWithConf(t, c.conf)
			shown := f.fails(Options{Yes: true}, "", append(c.texts, "nothing was changed")...)
			if f.wantActions(); strings.Contains(shown, "hush") || f.read("buoy.yaml") != "" {
				t.Error("the secret is shown, or buoy.yaml is written")
			}
		})
	}
}

func TestIntendedReplacementsAreNoLosses(t *testing.T) {
	const callsCloud = `notify_master "/usr/bin/curl -H 'Authorization: Bearer hush' https://api.digitalocean.com/v2/reserved_ips/%s/actions"`
	for name, conf := range map[string]string{
		"the check of HAProxy": formatScript("app", "/bin/pidof haproxy") + formatInstance("A", "10.114.0.100", tracksApp),
		"the cloud's script, also beside a hook": "vrrp_sync_group G {\ngroup {\nA\nB\n}\nnotify_master \"/bin/echo up\"\n}\n" +
			formatInstance("A", "203.0.113.10", fmt.Sprintf(callsCloud, "203.0.113.10")) +
			formatInstance("B", "2001:db8::10", fmt.Sprintf(callsCloud, "2001:db8::10")),
		"the same program twice": formatInstance("A", "10.114.0.100", `notify_fault "/bin/echo down"`) +
			formatInstance("B", "10.114.0.101", `notify_fault   "/bin/echo down" root`),
		"a program that keepalived ignores": formatInstance("A", "10.114.0.100", "notify_fault /bin/true\n"+secretHook),
		"a check that nothing tracks":       formatScript("app", secretCheck) + formatInstance("A", "10.114.0.100", ""),
	} {
		f := newFakeMachine(t)
		f.write("keepalived.conf", conf)
		r, err := keepalived.Convert(f.path("keepalived.conf"), keepalived.Options{Host: "lb1"})
		if err != nil || len(r.Losses) > 0 || strings.Contains(strings.Join(r.Remarks, ""), "hush") {
			t.Errorf("%s: %v, %+v", name, err, r)
		}
	}
}

func TestRemarksComeBeforeTheQuestions(t *testing.T) {
	f := newMachineWithConf(t, formatScript("app", "/bin/sh -c 'sudo /bin/true'")+formatScript("idle", "/bin/true")+
		formatScript("lb", "/bin/pidof haproxy")+
		formatInstance("A", "10.114.0.100", "track_script {\napp\nlb\n}\nvirtual_routes {\n10.9.0.0/24 dev eth0\n}\nadvert_int 1"))
	shown := f.fails(Options{}, "\nn\nn\n", "nothing was changed")
	beforeQuestions, _, _ := strings.Cut(shown, "[y/N]")
	wantTexts(t, beforeQuestions, "(inner.conf:1) does something that needs root", "idle (inner.conf:4) is tracked by no instance",
		"virtual_routes (inner.conf:15) has no counterpart")
	for _, resolved := range []string{"TODO", "multicast", "URL of a monitor-uri", "advert_int", "capabilities"} {
		if strings.Contains(shown, resolved) {
			t.Errorf("setup speaks of %q, which it resolves itself", resolved)
		}
	}
}

func TestJoinBesideKeepalived(t *testing.T) {
	conf := formatScript("app", secretCheck) + formatInstance("A", "10.114.0.100\n10.114.0.101", tracksApp+"\nnotify_stop /bin/true")
	f := newMachineWithConf(t, conf)
	inviteTo(f)
	f.fails(Options{Yes: true, CodeFile: f.path("code")}, "", "inner.conf:1: the command of the check app", "on the members")
	f.wantActions()

	// On the first machine, the operator has moved the command into a script.
	f.shared += "checks: [{name: app, command: [/bin/true]}]\n"
	inviteTo(f)
	f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, "", "or differ: address 10.114.0.101, check app, hook on_stop.")
}

func TestJoinGetsTheClustersClaim(t *testing.T) {
	f := newMachineWithConf(t, formatInstance("A", "203.0.113.7", `notify_master "/opt/move-ip --token=hush 203.0.113.7"`))
	f.shared = "cluster: web\nfloating_ips: [203.0.113.7]\nprovider: {command: {claim: [/opt/move-ip, '{ip}']}}\n"
	inviteTo(f)
	f.succeeds(Options{Yes: true, CodeFile: f.path("code")}, "", "or differ: claim.")
}
