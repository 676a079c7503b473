package wiring

import (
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
