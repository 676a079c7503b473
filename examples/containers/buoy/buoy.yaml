# buoy's container sees this folder as /etc/buoy. The files `secret` and `do-token` belong here too.
# At Hetzner the token is called `hcloud-token`. AWS and layer2 need none.
cluster: web
node:                         # named after the host, so the host names must differ
  listen: 10.114.0.2          # CHANGE: this machine's private address
bootstrap_expect: 3
peers: [10.114.0.2, 10.114.0.3, 10.114.0.4]  # CHANGE: the private addresses of all three
floating_ips: [203.0.113.10]  # CHANGE: your floating IP
provider:
  digitalocean: {}            # CHANGE: your cloud, or layer2: {interface: eth1}
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
ports: [80]
