package hostcheck

import (
	"net/netip"
	"testing"
)

func TestUnitsOfManyAddressesAreOnePattern(t *testing.T) {
	units := []string{"buoy.service"}
	for last := range byte(20) {
		units = append(units, AddressUnit(netip.AddrFrom4([4]byte{192, 0, 2, last})))
	}
	const want = "sudo systemctl enable buoy.service buoy-address@192.0.2.{0..19}.service"
	if got := DescribeDisabled("lb1", units)[0].Command; got != want {
		t.Error(got)
	}
}
