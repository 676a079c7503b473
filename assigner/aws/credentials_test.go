package aws

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

var clockOffsets = []time.Duration{0, time.Hour, -time.Hour}

// TestCredentialsAreRenewedInTime wants no refusal, whatever this machine's clock says, and few requests to the metadata
// service, which throttles.
func TestCredentialsAreRenewedInTime(t *testing.T) {
	for _, offset := range clockOffsets {
		inRegion(t, func(t *testing.T, r *region, p *Provider) {
			const reads = 3 * 60
			r.SetClockOffset(offset)
			r.SetCredentialLifetime(time.Hour)
			for range reads {
				mustRead(t, p)
				time.Sleep(time.Minute)
			}
			if api, metadata := r.Requests(awstest.Describe), r.Requests(awstest.MetadataService); api != reads || metadata > 20 {
				t.Errorf("%v off: %d reads took %d requests to the API and %d to the metadata service", offset, reads, api, metadata)
			}
		})
	}
}

func TestClaimAfterAPauseHasNewCredentials(t *testing.T) {
	for _, offset := range clockOffsets {
		inRegion(t, func(t *testing.T, r *region, p *Provider) {
			r.SetClockOffset(offset)
			r.mustFailOver(p, lb2)
			time.Sleep(7 * time.Hour) // The token of the metadata service has expired too.
			r.mustFailOver(p, lb1)
		})
	}
}

// TestRefusedSignatureCostsOneAttempt changes what no document has announced. A read then succeeds at once. A claim has only
// one write, and must not count as this node's fault, or the node would give up its turn.
func TestRefusedSignatureCostsOneAttempt(t *testing.T) {
	for name, surprise := range map[string]func(*region){
		"credentials end early":    func(r *region) { r.ExpireCredentials() },
		"with the metadata token":  func(r *region) { r.ExpireCredentials(); r.ExpireMetadataTokens() },
		"the clock jumps ahead":    func(r *region) { r.SetClockOffset(time.Hour) },
		"the clock jumps back":     func(r *region) { r.SetClockOffset(-time.Hour) },
		"credentials and the time": func(r *region) { r.ExpireCredentials(); r.SetClockOffset(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			inRegion(t, func(t *testing.T, r *region, p *Provider) {
				mustRead(t, p)
				surprise(r)
				mustRead(t, p)
			})
			inRegion(t, func(t *testing.T, r *region, p *Provider) {
				r.mustFailOver(p, lb2)
				surprise(r)
				_, err := p.Claim(t.Context(), ip, lb1, allow)
				wantError(t, err, assigner.Shared, "new signature")
				r.mustFailOver(p, lb1)
			})
		})
	}
}

func TestOldCredentialsServeWhileTheMetadataFails(t *testing.T) {
	for _, effect := range []awstest.Effect{awstest.Refuse, awstest.HTML, awstest.Empty, awstest.Truncate, awstest.Hang, awstest.Drop} {
		inRegion(t, func(t *testing.T, r *region, p *Provider) {
			r.SetCredentialLifetime(time.Hour)
			mustRead(t, p)
			r.Inject(awstest.Fault{Action: awstest.MetadataService, Effect: effect})
			time.Sleep(58 * time.Minute)
			r.mustFailOver(p, lb2)

			time.Sleep(3 * time.Minute)
			_, err := p.Holder(t.Context(), ip)
			wantError(t, err, assigner.Own, "there are no new ones")
			r.ClearFaults()
			time.Sleep(renewalInterval)
			r.mustFailOver(p, lb1)
		})
	}
}

func TestMissingRoleIsNamedUntilOneIsAttached(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region, p *Provider) {
		r.SetRole(lb1, awstest.NoRole)
		err := p.SelfTest(t.Context(), ip)
		wantError(t, err, assigner.Own, "no IAM role")
		if !errors.Is(err, assigner.ErrNoRights) {
			t.Errorf("%v does not lead to the policy", err)
		}
		r.SetRole(lb1, awstest.ReadWrite)
		r.mustFailOver(p, lb1)
	})
}

func TestOtherMetadataServicesAreNotEC2(t *testing.T) {
	page := func(status int, text string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, text)
		})
	}
	for name, service := range map[string]http.Handler{
		"a page": page(200, "<html>"), "nothing": page(200, ""), "not found": page(404, lb1), "turned off": page(403, ""),
		"a number": page(200, "101"), "endless": page(200, fmt.Sprintf("i-%0100000d", 1)),
	} {
		t.Run(name, func(t *testing.T) {
			inRegion(t, func(t *testing.T, r *region, p *Provider) {
				r.metadata = service
				_, err := p.Self(t.Context())
				wantError(t, err, assigner.Own, "set provider.aws.instance_id")
				if place, err := p.Describe(t.Context()); err == nil || len(err.Error()) > 500 {
					t.Errorf("Describe = %+v, %v; want a short error", place, err)
				}
				configured := r.newProvider(lb1, func(o *cloudhttp.Options) { o.Instance = lb2 })
				if self, err := configured.Self(t.Context()); self != lb2 {
					t.Errorf("with instance_id: %q, %v", self, err)
				}
			})
		})
	}
}
