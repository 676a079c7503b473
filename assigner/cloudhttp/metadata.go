package cloudhttp

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	metadataTimeout = time.Second
	maxMetadata     = 64 << 10 // bytes
	// metadataIdleTimeout keeps the connection open between the hints, which are a second apart.
	metadataIdleTimeout = 10 * time.Second
)

// Metadata is a client of a cloud's metadata service, which describes this machine. It uses no proxy: the answer
// would describe the proxy's machine.
type Metadata struct {
	Base   *url.URL
	Client *http.Client
}

// newMetadata returns a client of the service at base. A nil dial means TCP.
func newMetadata(base *url.URL, dial Dial) *Metadata {
	return &Metadata{Base: base, Client: &http.Client{
		Transport: &http.Transport{
			DialContext: dial, MaxConnsPerHost: 2, MaxIdleConns: 1, MaxIdleConnsPerHost: 1, IdleConnTimeout: metadataIdleTimeout,
		},
		CheckRedirect: refuseRedirect,
	}}
}

// Get returns the content of path, and its URL for error messages. It takes at most a second.
func (m *Metadata) Get(ctx context.Context, path string) (u string, content []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	u = m.Base.JoinPath(path).String()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return u, nil, fmt.Errorf("ask the metadata service: %w", err)
	}
	resp, err := m.Client.Do(req)
	if err != nil {
		return u, nil, fmt.Errorf("the metadata service does not answer: %w", err)
	}
	defer resp.Body.Close()
	content, err = io.ReadAll(io.LimitReader(resp.Body, maxMetadata))
	if err != nil {
		return u, nil, fmt.Errorf("the metadata service's answer is incomplete: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return u, nil, fmt.Errorf("the metadata service answers %d to %s", resp.StatusCode, u)
	}
	return u, content, nil
}
