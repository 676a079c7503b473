// Package systemd installs buoy on machines that a real systemd has booted, by `buoy setup` and by hand, and looks at its
// life as a service. `make systemd` runs it, as root.
//
// A machine is a Debian 13 in namespaces of its own. The test is the cloud: it has the network between them, the API and
// the metadata service of DigitalOcean or Hetzner, and the backend. All of it, the machines included, ends with the test's
// process, however that ends.
package systemd
