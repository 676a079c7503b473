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
