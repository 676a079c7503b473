//go:build full

package digitalocean

import (
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/assignertest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/dotest"
)

func TestAPI(t *testing.T) {
	assignertest.RunAPI(t, func(t *testing.T) *assignertest.API {
		a := newAccount(t, dotest.Options{})
		return &assignertest.API{
			New: func(o cloudhttp.Options) (assigner.Provider, error) { return New(o) },
			IP:  ip, Self: "101", Key: "provider.digitalocean.droplet_id", APIURL: a.api, MetadataURL: a.metadata,
			ReplaceToken: func(token string) {
				a.RevokeToken("lb1")
				a.AddToken("lb1", token, dotest.AssignScopes()...)
			},
			Hang: func() { a.Inject(dotest.Fault{Effect: dotest.Hang}) },
		}
	})
}
