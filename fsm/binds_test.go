package fsm

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/limits"
)

func TestAddressSetHoldsAllFloatingIPs(t *testing.T) {
	for _, position := range []int{0, 9, limits.MaxFloatingIPs - 1} {
		var set, decoded AddressSet
		set.Add(position)
		text, err := json.Marshal(set)
		if err == nil {
			err = json.Unmarshal(text, &decoded)
		}
		if err != nil || decoded != set || !decoded.Has(position) || decoded.Has(position^1) {
			t.Errorf("position %d: %s gives %v, %v", position, text, decoded, err)
		}
	}
	if err := new(AddressSet).UnmarshalText([]byte(strings.Repeat("ff", MaxSetSize/8+1))); err == nil {
		t.Error("a set that is too large is accepted")
	}
}
