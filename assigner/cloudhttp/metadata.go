package cloudhttp

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"time"
)

const (
	metadataTimeout = 3 * time.Second
	// maxMetadata is in bytes. DigitalOcean's answer includes the user data, which alone may have 64 KiB.
	maxMetadata = 1 << 20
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

// MetadataAnswer is the answer to one request.
type MetadataAnswer struct {
	URL    string // for error messages
	Status int
	Header http.Header
	Body   []byte
}

// Get returns the content of path, and its URL for error messages. Any status but 200 is an error.
func (m *Metadata) Get(ctx context.Context, path string) (u string, content []byte, err error) {
	answer, err := m.Send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return answer.URL, nil, err
	}
	if answer.Status != http.StatusOK {
		return answer.URL, nil, fmt.Errorf("the metadata service answers %d to %s", answer.Status, answer.URL)
	}
	return answer.URL, answer.Body, nil
}

// Send makes one request for path, with these headers. It takes at most three seconds.
func (m *Metadata) Send(ctx context.Context, method, path string, header http.Header) (MetadataAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	answer := MetadataAnswer{URL: m.Base.JoinPath(path).String()}
	req, err := http.NewRequestWithContext(ctx, method, answer.URL, nil)
	if err != nil {
		return answer, fmt.Errorf("ask the metadata service: %w", err)
	}
	maps.Copy(req.Header, header)
	resp, err := m.Client.Do(req)
	if err != nil {
		return answer, fmt.Errorf("the metadata service does not answer: %w", err)
	}
	defer resp.Body.Close()
	answer.Status, answer.Header = resp.StatusCode, resp.Header
	answer.Body, err = io.ReadAll(io.LimitReader(resp.Body, maxMetadata))
	if err != nil {
		return answer, fmt.Errorf("the metadata service's answer is incomplete: %w", err)
	}
	return answer, nil
}
