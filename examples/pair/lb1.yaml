# A pair: two balancers and no third machine. This is lb1. The balancer without the address has
# the only vote; docs/pair.md says what a pair gives up.
cluster: web
node:
  id: lb1
  listen: 10.114.0.2          # CHANGE: the private address of this machine
pair: true                    # on both
floating_ips: [203.0.113.10]  # CHANGE: your reserved IP
provider:
  digitalocean: {}            # the token is in /etc/buoy/do-token, the secret in /etc/buoy/secret
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
