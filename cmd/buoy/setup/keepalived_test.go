package setup

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/vrrp"
)

const mailSettings = "global_defs {\nnotification_email { ops@example.com }\nsmtp_alert\n}\n"

// newMachineWithKeepalived returns a machine on which a keepalived moves 10.114.0.100. more is added to its configuration.
func newMachineWithKeepalived(t *testing.T, unit, more string) *fakeMachine {
	t.Helper()
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.write("inner.conf", more+"vrrp_instance VI_1 {\ninterface eth0\nvirtual_ipaddress {\n@first 10.114.0.100\n}\n}\n")
	f.keepaliveds = []vrrp.Keepalived{{Unit: unit, Config: f.path("inner.conf"), Host: "first"}}
	return f
}

func TestMigrationFromTheSnap(t *testing.T) {
	f := newMachineWithKeepalived(t, "snap.keepalived.daemon", mailSettings)
	f.succeeds(Options{Yes: true, IPs: shared}, "", "starts paused", "is snap.keepalived.daemon", "copies the mail settings")
	wantTexts(t, f.read("keepalived-ips"), "[10.114.0.100]")
	wantTexts(t, f.read("buoy.yaml"), "to=ops@example.com")
}

func TestAnotherAddressBesideKeepalivedIsRefused(t *testing.T) {
	f := newMachineWithKeepalived(t, vrrp.UsualUnit, "")
	f.fails(Options{Yes: true, Layer2: true, IPs: []netip.Addr{addr("10.114.0.101")}}, "", "10.114.0.101", "10.114.0.100", "leave out --ip")
	f.wantActions()
}

func TestKeepalivedWithoutAConfiguration(t *testing.T) {
	const warning = "cannot find its configuration"
	f := newMachineWithKeepalived(t, vrrp.UsualUnit, "")
	f.keepaliveds[0].Config = ""
	f.fails(Options{IPs: shared}, "\n", "nothing was changed")
	f.wantActions()
	f.succeeds(Options{Yes: true, IPs: shared}, "", warning, "cluster web is formed")
}

func TestMigrationAdvisesOnAlerts(t *testing.T) {
	f := newFakeMember(t)
	f.status.Paused, f.status.Members[0].LacksAlerts = &fsm.Pause{}, true
	s, shown := f.prepare(Options{Yes: true}, "")
	if err := s.printNextSteps(t.Context(), &machineFacts{config: &config.Config{}}, *f.status); err != nil {
		t.Fatal(err)
	}
	if text := shown.String(); !strings.Contains(text, "No alert is configured on lb1") || !strings.Contains(text, "To hand over") {
		t.Error(text)
	}
}

// twoClusters has instances that differ in their checks.
var twoClusters = formatInstance("A", "10.114.0.100", "") +
	formatInstance("B", "10.114.0.101", "track_interface { eth2 }")

func TestMigrationNamesTheMistakeInAGroup(t *testing.T) {
	f := newMachineWithConf(t, "\nvrrp_sync_group site {\nA\nB\n}\n"+twoClusters)
	s, shown := f.prepare(Options{Yes: true}, "")
	s.Listen = netip.Addr{} // The mistake comes before the question of the address.
	err := s.Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "inner.conf:2: vrrp_sync_group site has no members") {
		t.Errorf("%v\n%s", err, shown)
	}
	f.wantActions()

	f = newMachineWithConf(t, "vrrp_sync_group site {\ngroup { A B C }\n}\n"+twoClusters)
	f.succeeds(Options{Yes: true, Print: true}, "", "inner.conf:2: vrrp_sync_group site lists C")
}

func TestMigrationAdvisesNoFlagOfConvert(t *testing.T) {
	f := newMachineWithConf(t, twoClusters)
	shown := f.fails(Options{Yes: true}, "", "differ in their checks", "into one vrrp_sync_group")
	if strings.Contains(shown, "--instance") {
		t.Error(shown)
	}
	f.write("inner.conf", "vrrp_sync_group site {\ngroup { A B }\n}\n"+twoClusters)
	f.succeeds(Options{Yes: true, Print: true}, "")
}

func TestMigrationNamesAScriptThatIsGone(t *testing.T) {
	const gone = "/nonexistent/script.sh"
	for _, conf := range []string{
		formatScript("app", gone) + formatInstance("A", "10.114.0.100", tracksApp),
		formatInstance("A", "10.114.0.100", "notify_backup "+gone),
		formatInstance("A", "10.114.0.100", "notify_master "+gone),
		formatInstance("A", "203.0.113.10", `notify_master "`+gone+` 203.0.113.10"`),
	} {
		f := newMachineWithConf(t, mailSettings+conf)
		shown := f.fails(Options{Yes: true}, "", "inner.conf names files that are not on this machine: "+gone)
		if strings.Contains(shown, "member") || strings.Contains(shown, "code") {
			t.Error(shown)
		}
		f.wantActions()
	}
}
