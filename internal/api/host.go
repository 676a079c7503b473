package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"
)

// fullNameTimeout bounds the lookup of this machine's full name.
const fullNameTimeout = time.Second

// RefuseForeignNames returns h for the listener at the address listen. If that is a loopback address, the handler
// refuses the requests that a browser sends for another site whose name resolves to it. That site could otherwise read
// the answers.
//
// Such a request names the listener's port. A proxy passes on its own public name with another port or none, so it is
// not affected.
func RefuseForeignNames(h http.Handler, listen netip.AddrPort) http.Handler {
	if !listen.Addr().IsLoopback() {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, portText, _ := net.SplitHostPort(r.Host) // Both are empty if the host has no port.
		port, _ := strconv.Atoi(portText)
		if _, err := netip.ParseAddr(name); err == nil || port != int(listen.Port()) || isOwnName(r.Context(), name) {
			h.ServeHTTP(w, r)
			return
		}
		http.Error(w, fmt.Sprintf("buoy does not answer under this name; use http://%s/", listen), http.StatusForbidden)
	})
}

// isOwnName reports whether name is localhost, or this machine's short or full name.
func isOwnName(ctx context.Context, name string) bool {
	normalize := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	name = normalize(name)
	host, _ := os.Hostname() // Without a host name, only localhost is left.
	short, _, _ := strings.Cut(normalize(host), ".")
	if name == "localhost" || name == short || name == normalize(host) {
		return true
	}
	if !strings.HasPrefix(name, short+".") {
		return false
	}
	// Anybody can have a name that begins like this machine's, so only the one that `hostname -f` prints counts.
	ctx, cancel := context.WithTimeout(ctx, fullNameTimeout)
	defer cancel()
	full, err := net.DefaultResolver.LookupCNAME(ctx, host)
	return err == nil && name == normalize(full)
}
