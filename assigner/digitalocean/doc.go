// Package digitalocean moves DigitalOcean reserved IPs (floating IPs) through godo. It authenticates through oauth2, with
// [cloudhttp.TokenFile] as the token source.
//
// It uses /v2/reserved_ips and /v2/reserved_ipv6, as DigitalOcean's own tools do; /v2/floating_ips is deprecated.
// Package assigner describes the procedure. classes_test.go lists the faults of the API with their classes.
//
//   - godo must not repeat requests, as it does after godo.NewFromToken: a repeated POST could move the address away
//     from a new leader's node. Redirects are refused, because 307 and 308 would send the POST again.
//   - One right to write is good for one request on one connection, see cloudhttp/permit.go.
//   - Only a GET of the address shows its holder, and it may show the former holder for some seconds after the action has
//     completed. The actions of brought-your-own addresses answer 404 (terraform-provider-digitalocean #1557), actions of
//     IPv6 addresses have answered 500, and actions have had the undocumented status "done" (same project, #711).
//   - The status 422 has four meanings, and its texts are not documented: an action is pending on the address or on the
//     droplet (#1034, #1565 there), the droplet has a reserved address already, or the regions differ. The error has
//     the class Pending, and Diagnose finds the reason. For an IPv6 address the status may be 400.
//   - An address without a holder looks like an address whose holder the token may not see. So the provider first checks
//     that the token can see droplets.
//   - IPv6 addresses do not show a pending action: the provider reads the account's actions as well.
//   - godo returns a nil value without an error for 200 {}, and a nil response for a network error.
//
// Reads keep open the connection that the next POST uses. They are limited to 2 a second with a burst of 20, and those
// that a move waits for go first, 40 in 80 s at most. The API allows 5000 an hour and 250 a minute for each
// token. Two POSTs for the same address are at least 2 s apart, and the second POST
// waits before it takes the right to write.
package digitalocean
