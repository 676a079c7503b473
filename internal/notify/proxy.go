package notify

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// lookupTimeout bounds the DNS lookup of a webhook's host. Behind a proxy, DNS may not answer.
const lookupTimeout = 2 * time.Second

// environmentProxy is a variable for the tests, because net/http reads the environment only once.
var environmentProxy = http.ProxyFromEnvironment

// selectProxy returns the proxy for a request to a webhook, or nil for a direct connection. The proxy of the environment is
// meant for the cloud's API and usually refuses private addresses, so requests to private addresses bypass it.
func selectProxy(r *http.Request) (proxy *url.URL, err error) {
	proxy, err = environmentProxy(r)
	if proxy != nil && isPrivate(r.Context(), r.URL.Hostname()) {
		proxy = nil
	}
	return proxy, err
}

// isPrivate reports whether host has only private or loopback addresses. It is false if the lookup fails.
func isPrivate(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	public := func(ip netip.Addr) bool { return !ip.Unmap().IsPrivate() && !ip.Unmap().IsLoopback() }
	return err == nil && !slices.ContainsFunc(found, public)
}

// explainProxy adds to err the proxy that the request went through, if there is a proxy.
func explainProxy(proxy *url.URL, err error) error {
	if proxy == nil {
		return err
	}
	return remedy.Add(fmt.Errorf("%w (through the proxy %s)", err, proxy.Host), "if the target needs no proxy, add its name to NO_PROXY")
}
