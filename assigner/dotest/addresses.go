package dotest

import (
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// findLocked returns the address in the path; nil if the family does not have it.
func (s *Server) findLocked(c *call) *address {
	ip, err := netip.ParseAddr(c.r.PathValue("ip"))
	if err != nil || ip.Is4() == c.family.v6 {
		return nil
	}
	return s.addresses[ip]
}

func (s *Server) listAddresses(c *call) reply {
	var found []*address
	for _, a := range s.addresses {
		if a.ip.Is4() != c.family.v6 {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b *address) int { return a.ip.Compare(b.ip) })
	return page(c, c.family.many, found, func(a *address) any { return s.showAddressLocked(c, a) })
}

func (s *Server) getAddress(c *call) reply {
	a := s.findLocked(c)
	if a == nil {
		return notFound()
	}
	return ok(c.family.one, s.showAddressLocked(c, a))
}

// createAddress reserves a free address for a region or for a droplet.
func (s *Server) createAddress(c *call) reply {
	region, target := c.body.Region, int(c.body.DropletID)
	if c.family.v6 {
		region, target = c.body.RegionSlug, 0
	}
	if (region == "") == (target == 0) {
		return unprocessable("Exactly one of a region and a Droplet is needed.")
	}
	if d, ok := s.droplets[target]; ok {
		region = d.Region
	}
	ip := netip.AddrFrom4([4]byte{198, 51, 100, 1}) // the documentation ranges
	if c.family.v6 {
		ip = netip.MustParseAddr("2001:db8:d0::1")
	}
	for s.addresses[ip] != nil {
		ip = ip.Next()
	}
	if target != 0 {
		if why := s.refusalLocked(&address{ip: ip, region: region}, target); why != "" {
			return unprocessable(why)
		}
	}
	a := s.reserveLocked(ip, region)
	if c.family.v6 {
		c.acceptLocked(nil)
		return reply{status: http.StatusCreated, body: map[string]any{c.family.one: s.showAddressLocked(c, a)}}
	}
	var act *action
	links := map[string]any{}
	if target != 0 {
		act = s.startLocked(a, target, c.effect)
		links["droplets"] = []any{object{{"id", target}, {"rel", "create"}, {"href", c.link("/v2/droplets/%d", target)}}}
		links["actions"] = []any{object{{"id", act.id}, {"rel", "assign_ip"}, {"href", c.link("/v2/actions/%d", act.id)}}}
	}
	c.acceptLocked(act)
	return reply{status: http.StatusAccepted, body: map[string]any{c.family.one: s.showAddressLocked(c, a), "links": links}}
}

func (s *Server) deleteAddress(c *call) reply {
	a := s.findLocked(c)
	switch {
	case a == nil:
		return notFound()
	case a.pending != nil:
		return unprocessable("The floating IP already has a pending event.")
	}
	c.acceptLocked(nil)
	s.setHolderLocked(a, 0, nil)
	delete(s.addresses, a.ip)
	return reply{status: http.StatusNoContent}
}

// showAddressLocked returns the address as this caller may see it. Without the scope droplet:read it shows no holder.
func (s *Server) showAddressLocked(c *call, a *address) any {
	holder := a.holderAt(time.Now().Add(-s.opts.ReadLag()))
	if a.pending != nil {
		switch s.opts.PendingView {
		case PendingOld: // The former holder is shown.
		case PendingNull:
			holder = 0
		case PendingNew:
			holder = a.pending.target
		}
	}
	var d any
	if known, ok := s.droplets[holder]; ok && c.token.may("droplet:read") {
		d = s.showDropletLocked(known)
	}
	if c.family.v6 {
		return object{{"ip", a.ip}, {"region_slug", a.region}, {"reserved_at", stamp(a.reserved)}, {"droplet", d}}
	}
	return object{{"ip", a.ip}, {"region", showRegion(a.region)}, {"droplet", d}, {"locked", a.pending != nil}, {"project_id", projectID}}
}
