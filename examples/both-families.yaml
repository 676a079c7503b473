# An IPv4 and an IPv6 address, both on one balancer. Every balancer must carry the IPv6 address
# itself (buoy-address@.service): docs/clouds.md says why.
# Not confirmed: that DigitalOcean lets one droplet have both. If not, buoy gives the second address
# to another balancer.

cluster: web
node:
  id: lb1
  listen: 10.114.0.2
floating_ips: [203.0.113.10, "2001:db8::10"]
provider:
  digitalocean: {}
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
