package probe

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	metadataInterval = 100 * time.Millisecond
	metadataTimeout  = 3 * time.Second
)

// metadataClient reads DigitalOcean's metadata service on this machine.
type metadataClient struct {
	url    string
	client *http.Client
	ip     netip.Addr
}

func newMetadataClient(base string, ip netip.Addr) (*metadataClient, error) {
	u, err := url.Parse(base)
	if err != nil || u.Scheme != "http" || u.Host == "" {
		return nil, fmt.Errorf("want http://HOST[:PORT]/ as the metadata service's address")
	}
	return &metadataClient{url: u.JoinPath("metadata/v1.json").String(), ip: ip, client: &http.Client{
		// The Transport uses no proxy, because a proxy would answer with its own metadata.
		Timeout: metadataTimeout, Transport: &http.Transport{DisableKeepAlives: true},
	}}, nil
}

type activeIP struct {
	Active bool       `json:"active"`
	IP     netip.Addr `json:"ip_address"`
}

// fetchSelf returns the machine's droplet ID, and whether its metadata shows the address as its own.
func (m *metadataClient) fetchSelf(ctx context.Context) (droplet int, holds bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.url, nil)
	if err != nil {
		return 0, false, err
	}
	status, _, content, err := sendRequest(m.client, req)
	if err != nil {
		return 0, false, err
	}
	if status != http.StatusOK {
		return 0, false, fmt.Errorf("%s answers %d", m.url, status)
	}
	var self struct {
		Droplet  int `json:"droplet_id"`
		Reserved struct {
			IP4 activeIP `json:"ipv4"`
			IP6 activeIP `json:"ipv6"`
		} `json:"reserved_ip"`
	}
	if err := json.Unmarshal(content, &self); err != nil {
		return 0, false, fmt.Errorf("%s: %w", m.url, err)
	}
	reserved := self.Reserved.IP4
	if m.ip.Is6() {
		reserved = self.Reserved.IP6
	}
	return self.Droplet, reserved.Active && reserved.IP == m.ip, nil
}

// watchForChange polls the metadata, and stores in changed the time at which it first agrees with want: whether this machine
// holds the address. It stores nothing unless it has seen the opposite first, because otherwise this move has not caused the
// state.
func (m *metadataClient) watchForChange(ctx context.Context, want bool, changed *atomic.Pointer[time.Time]) {
	sawOpposite := false
	for {
		_, holds, err := m.fetchSelf(ctx)
		switch {
		case err != nil:
			// The next poll tries again.
		case holds != want:
			sawOpposite = true
		case sawOpposite:
			changed.Store(new(time.Now()))
			return
		}
		if clock.Sleep(ctx, metadataInterval) != nil {
			return
		}
	}
}
