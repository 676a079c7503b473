# Two balancers and a witness: this is the balancer lb1. If one balancer does not hear the
# other, the third vote decides. For two machines alone, see ../pair.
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
