package wiring

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// TestEveryCloudIsMade: each cloud of the table has a provider, which needs no token for the metadata service.
func TestEveryCloudIsMade(t *testing.T) {
	for _, c := range clouds.All {
		if (Clouds[c.Name] != nil) != (c.APIURL != "") {
			t.Errorf("%s: an API at %q, and a provider of a cloud: %v", c.Name, c.APIURL, Clouds[c.Name] != nil)
		} else if c.APIURL != "" {
			if _, err := NewMetadataProvider(config.Provider{Kind: c.Name, Cloud: &config.Cloud{}}); err != nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		}
	}
}

// TestUnknownProviderIsAnError: only a configuration without a provider, as on a witness, may yield no provider.
func TestUnknownProviderIsAnError(t *testing.T) {
	for _, p := range []config.Provider{{Kind: "nimbus"}, {Kind: "nimbus", Cloud: &config.Cloud{}}} {
		if _, err := Provider(&config.Config{Provider: p}, "", nil, nil); err == nil || !strings.Contains(err.Error(), "nimbus") {
			t.Errorf("%+v: %v; want an error that names the provider", p, err)
		}
	}
	if p, err := Provider(&config.Config{}, "", nil, nil); p != nil || err != nil {
		t.Errorf("a witness: %v, %v; want no provider and no error", p, err)
	}
}
