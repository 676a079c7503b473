package digitalocean

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/digitalocean/godo"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// claimInterval is the minimum time between two requests of this node that move the same address.
const claimInterval = 2 * time.Second

// Provider moves reserved IPs to droplets. It is safe for concurrent use.
type Provider struct {
	*cloudhttp.Cloud
	api              *godo.Client
	minClaimInterval time.Duration // claimInterval, except in tests

	// These are the generations of the last token that could see droplets, and of the last token that could see the
	// account's actions. They are 0 until a token has done so.
	seesDroplets, seesActions atomic.Uint64

	region atomic.Value // the region of this node's droplet as a string; nil until the API has returned it
}

var (
	_ assigner.Provider   = (*Provider)(nil)
	_ assigner.SelfTester = (*Provider)(nil)
	_ assigner.Hinter     = (*Provider)(nil)
	_ assigner.Preparer   = (*Provider)(nil)
	_ assigner.Diagnoser  = (*Provider)(nil)
	_ assigner.LockReader = (*Provider)(nil)
	_ assigner.Recorder   = (*Provider)(nil)
	_ assigner.Locator    = (*Provider)(nil)
	_ assigner.Translator = (*Provider)(nil)
	_ assigner.Meter      = (*Provider)(nil)
	_ assigner.Describer  = (*Provider)(nil)
	_ assigner.Lister     = (*Provider)(nil)
)

// New returns a Provider; see [cloudhttp.New].
func New(o cloudhttp.Options) (*Provider, error) {
	cloud, err := cloudhttp.New(o, clouds.Of("digitalocean"))
	if err != nil {
		return nil, err
	}
	p := &Provider{Cloud: cloud, minClaimInterval: claimInterval}
	cloud.Identify = cloudhttp.IdentifyByNumber(p.readDropletID)
	p.api, err = godo.New(cloud.Client, godo.SetBaseURL(cloud.API.String()))
	if err != nil {
		return nil, fmt.Errorf("set up the API client: %w", err)
	}
	return p, nil
}

// readDropletID returns this droplet's ID according to the metadata service.
func (p *Provider) readDropletID(ctx context.Context) (int64, error) {
	m, err := p.readMetadata(ctx)
	return m.Droplet, err
}

// SelfTest checks that the token is valid and can see droplets, and that the address exists in this droplet's region.
// For an IPv6 address it also checks that the token can see actions.
func (p *Provider) SelfTest(ctx context.Context, ip netip.Addr) error {
	self, err := p.SelfNumber(ctx)
	if err != nil {
		return err
	}
	r, err := p.readReservation(ctx, ip)
	if err != nil {
		return err
	}
	if p.region.Load() == nil || r.droplet == nil {
		if _, err := p.readRegion(ctx, self); err != nil {
			return err
		}
	}
	if canonicalIP(ip).Is6() && p.seesActions.Load() != p.Token.Generation() {
		if _, err := p.readIPv6Lock(ctx); err != nil {
			return err
		}
	}
	return p.checkRegion(ctx, r, self)
}

// readDroplet reads a droplet through the API.
func (p *Provider) readDroplet(ctx context.Context, id int64) (*godo.Droplet, error) {
	token := p.Token.Generation()
	droplet, _, err := p.api.Droplets.Get(ctx, int(id))
	if err != nil {
		return nil, explainMissingScope("droplet:read", classifyError(fmt.Sprintf("droplet %d", id), err))
	}
	if droplet == nil || int64(droplet.ID) != id {
		return nil, cloudhttp.NewInvalidAnswerError("droplet %d was asked for, the answer is about another or none", id)
	}
	p.seesDroplets.Store(token)
	return droplet, nil
}

// Instance returns the name and the addresses of a droplet.
func (p *Provider) Instance(ctx context.Context, instance string) (m assigner.Instance, err error) {
	id, _ := strconv.ParseInt(instance, 10, 64) // An invalid ID becomes 0, which the API does not find.
	droplet, err := p.readDroplet(ctx, id)
	if err != nil {
		return m, err
	}
	m.Name = oneline.Of(droplet.Name)
	for _, find := range []func() (string, error){droplet.PrivateIPv4, droplet.PublicIPv4, droplet.PublicIPv6} {
		text, _ := find() // The text is empty if the droplet has no such address.
		if ip, err := netip.ParseAddr(text); err == nil {
			m.Addresses = append(m.Addresses, ip)
		}
	}
	return m, nil
}

// readRegion reads a droplet through the API and returns its region.
func (p *Provider) readRegion(ctx context.Context, id int64) (region string, err error) {
	droplet, err := p.readDroplet(ctx, id)
	if err != nil {
		return "", err
	}
	if droplet.Region != nil {
		region = droplet.Region.Slug
	}
	if id == p.KnownNumber() && region != "" {
		p.region.Store(region)
	}
	return region, nil
}

// checkRegion returns an error if the address and the droplet are in different regions. An unknown region is no error.
func (p *Provider) checkRegion(ctx context.Context, r *reservation, droplet int64) (err error) {
	if r.region == "" {
		return nil
	}
	region, known := p.region.Load().(string)
	if !known || droplet != p.KnownNumber() {
		region, err = p.readRegion(ctx, droplet)
		if err != nil {
			return nil // the region is not known
		}
	}
	if region != "" && r.region != region {
		return assigner.Errorf(assigner.Own,
			"the reserved IP %s is in region %s, droplet %d in %s: a reserved IP cannot leave its region",
			oneline.Of(r.ip), oneline.Of(r.region), droplet, oneline.Of(region))
	}
	return nil
}
