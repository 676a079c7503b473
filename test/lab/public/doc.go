// Package public is the lab's public side. It plays faults on the way of clients, and controls that must move nothing.
//
// Each balancer has a public and a private interface. A router between the balancers and the internet delivers the floating
// IP as DigitalOcean or Hetzner Cloud does, or the balancers share one segment. The clients and the cloud's API are on the
// internet. The daemons run without root. Each play has a site of its own, so that several can run at a time.
package public
