package hostcheck

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/network"
)

// HasNetwork reports whether this machine gets a connection to the cloud's API before ctx ends. It sends no request, so a slow API
// counts as reached. Without a cloud, it reports whether the machine has a link.
func HasNetwork(ctx context.Context, c *config.Config) bool {
	switch {
	case !wiring.HasOutside(c):
		return true
	case c.Provider.Cloud == nil || c.Node.Role == config.RoleWitness:
		return hasLink()
	}
	apiURL, err := wiring.FindAPIURL(ctx, c.Provider)
	if err != nil {
		return false
	}
	hop, err := findFirstHop(apiURL)
	if err != nil {
		return false
	}
	err = network.Connect(ctx, net.JoinHostPort(hop.Hostname(), cmp.Or(hop.Port(), hop.Scheme)))
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}

// findFirstHop returns the URL of the proxy for apiURL, or apiURL itself if no proxy is set.
func findFirstHop(apiURL string) (*url.URL, error) {
	api, err := url.Parse(apiURL)
	if err != nil {
		return nil, err
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: api}) // Requests to the API report an invalid proxy.
	return cmp.Or(proxy, api), nil
}

// hasLink reports whether an interface other than loopback has a carrier. It returns true if the kernel cannot be asked.
func hasLink() bool {
	all, err := net.Interfaces()
	return err != nil || slices.ContainsFunc(all, func(i net.Interface) bool {
		return i.Flags&net.FlagRunning != 0 && i.Flags&net.FlagLoopback == 0
	})
}
