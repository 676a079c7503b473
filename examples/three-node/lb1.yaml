# Three balancers in one DigitalOcean region: this is lb1. The files differ by node and
# priority only; the highest healthy priority holds the address.
cluster: web
node:
  id: lb1
  listen: 10.114.0.2          # CHANGE: the private address of this machine
priority: 110
floating_ips: [203.0.113.10]  # CHANGE: your reserved IP
provider:
  digitalocean: {}            # the token is in /etc/buoy/do-token, the secret in /etc/buoy/secret
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
