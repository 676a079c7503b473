package hostcheck

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestUnitsOfManyAddressesAreOnePattern(t *testing.T) {
	units := []string{"buoy.service"}
	for last := range byte(20) {
		units = append(units, AddressUnit(netip.AddrFrom4([4]byte{192, 0, 2, last})))
	}
	const want = "sudo systemctl enable buoy.service buoy-address@192.0.2.{0..19}.service"
	finding := DescribeDisabled("lb1", units)[0]
	if shown := (view.Status{}).NewNotice(finding).String(); !strings.HasSuffix(shown, want) || len(shown) > 250 {
		t.Errorf("people read %q", shown)
	}
	if want := "sudo systemctl enable " + strings.Join(units, " "); finding.Command != want {
		t.Errorf("a script, which may not use bash, gets %q", finding.Command)
	}
}
