// Package dotest is a fake of the part of the DigitalOcean API and of the metadata service that deals with reserved
// (floating) IPs.
//
// It replaces the cloud in tests, in the demo and in the lab, and keeps state: an assign is accepted or refused for
// the documented reasons, locks the address, takes time, and only then changes the holder. The metadata of the
// droplets follows later. A [Fault] makes the API fail.
//
// [Server.Journal] returns all requests for a change and all changes of holder, as the cloud has seen them.
//
//	cloud := dotest.New(dotest.Options{Latency: dotest.Fixed(50 * time.Millisecond)})
//	defer cloud.Close()
//	cloud.AddToken("lb1", "secret")
//	cloud.AddDroplet(dotest.Droplet{ID: 101, Name: "lb1", Region: "nyc3"})
//	err := cloud.AddReservedIP(netip.MustParseAddr("203.0.113.10"), "nyc3", 0)
//	api, err := cloud.Start("127.0.0.1:0") // api.URL
//
// The only clock is package time, so a server works within testing/synctest. The package does not import testing,
// since the demo is part of the product's binary.
//
// Sources: the API reference at https://docs.digitalocean.com/reference/api/, DigitalOcean's OpenAPI description
// (github.com/digitalocean/openapi), and the issues of terraform-provider-digitalocean and doctl that the comments
// name. Behaviour that is not documented is an option, for example [PendingView].
//
// `buoy probe` measures that behaviour on a real account. Enter its results here:
//
//   - "action no longer in progress" is Options.Latency. The Claimer waits for followTimeout.
//   - "GET shows the new holder", minus that, is Options.ReadLag. buoy waits for settleTime (assigner/move.go).
//   - "metadata here shows it", minus the time of the holder, is Options.MetadataLag: what hints can save.
//   - "while it moves, GET shows" is Options.PendingView.
//   - "the action ends as" something else than completed is the fault ActionDone, and an unknown ID is ActionGone.
//   - The refusals of an assign to the holder and of a second assign are in refusalLocked. buoy uses only the status.
//   - "first answer of the new holder" has no option yet: the fake moves packets when the action ends.
//
// Still unknown: what happens to a request whose client has disappeared; an assign to a droplet that is switched off;
// the texts of a 403; limits of the metadata service; what a token without droplet:read sees; whether a droplet can
// have an IPv4 and an IPv6 address, and reaches its own reserved address.
package dotest
