// Package hetzner moves Hetzner Cloud floating IPs through hcloud-go.
//
//   - hcloud-go repeats requests by default, including POSTs. A repeated assign could move the address away from a
//     new leader's node, so MaxRetries is 0. Writes need a permit (cloudhttp/permit.go), and redirects are refused.
//   - The API finds a floating IP only by its ID. The provider reads the project's list once and remembers the ID
//     until it gets a 404. It reads the pages itself, since FloatingIP.All follows any "next page" without end. An
//     IPv6 floating IP is a /64 network.
//   - Only the server in a floating IP shows its holder. The assign of an address that is here already is refused
//     with 422 floating_ip_assigned. Like every 409, 422 and 423 it has the class Pending, and the Claimer verifies the
//     holder.
//   - A floating IP does not show a running action, and what it shows meanwhile is not documented. So Holder first
//     reads the running actions; a routine verification omits that read.
//   - GetByID returns nil without an error for a 404, and zero values for a 200 with other content.
//   - Hetzner blocks an address because of abuse, on whichever server it is.
//
// The metadata service does not list floating IPs, so there are no hints. Each server must have the address
// configured at all times, see docs/clouds.md.
//
// Hetzner allows 3600 requests an hour to all tokens of a project together. Reads are limited to 4 a second with a
// burst of 40, which is enough for two addresses that move at the same time; a POST never waits.
//
// The provider moves an address from one server to the other without an unassign, as the API allows. In
// hcloud-fip-controller #36 users report that some addresses answered no longer after that, although the API named the
// new server, and that Hetzner's support advised to unassign first. Nobody has measured how often that happens; buoy
// probe does.
//
// Sources: https://docs.hetzner.cloud/reference/cloud, hcloud-go v2.52.0, ansible-collections/hetzner.hcloud #694 (an
// assign during an assign is "locked").
package hetzner
