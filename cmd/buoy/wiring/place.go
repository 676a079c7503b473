package wiring

import (
	"context"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// FindCloud queries the metadata services of all clouds at once, and returns the cloud that describes this machine, with
// the description. If no known cloud answers in time, both are zero values. inCloud reports whether any HTTP
// answer came, which also happens in clouds that buoy does not know. If metadataURL is not "", it replaces the clouds'
// own URLs.
func FindCloud(ctx context.Context, metadataURL string) (cloud clouds.Cloud, place assigner.Place, inCloud bool) {
	ctx, cancel := context.WithCancel(ctx) // Each request has its own timeout.
	defer cancel()
	var answered atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { answered.Store(true) }})
	type answer struct {
		cloud clouds.Cloud // the zero value if the machine is not in this cloud
		place assigner.Place
	}
	answers := make(chan answer, len(Clouds))
	for name := range Clouds {
		go func() {
			a := answer{}
			provider, err := NewMetadataProvider(config.Provider{Kind: name, Cloud: &config.Cloud{MetadataURL: metadataURL}})
			if d, ok := provider.(assigner.Describer); ok && err == nil {
				if place, err := d.Describe(ctx); err == nil {
					a = answer{clouds.Of(name), place}
				}
			}
			answers <- a
		}()
	}
	for range Clouds {
		if a := <-answers; a.cloud.Name != "" {
			return a.cloud, a.place, true
		}
	}
	return clouds.Cloud{}, assigner.Place{}, answered.Load()
}
