//go:build full

package hetzner

import (
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/assignertest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
)

func TestAPI(t *testing.T) {
	assignertest.RunAPI(t, func(t *testing.T) *assignertest.API {
		p, last := newProject(t), "secret-of-lb1"
		return &assignertest.API{
			New: func(o cloudhttp.Options) (assigner.Provider, error) { return New(o) },
			IP:  ip, Self: "101", Key: "provider.hetzner.server_id", APIURL: p.api, MetadataURL: p.metadata,
			ReplaceToken: func(token string) {
				p.DeleteToken(last)
				p.AddToken("lb1", token)
				last = token
			},
			Hang: func() { p.Inject(hetznertest.Fault{Effect: hetznertest.Hang}) },
		}
	})
}
