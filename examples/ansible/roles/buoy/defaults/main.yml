buoy_cluster: web
buoy_group: balancers           # whose hosts are the members, each with its buoy_listen
buoy_priority: 100
buoy_pair: false                # true if the group has only two balancers: docs/pair.md
buoy_provider: {digitalocean: {}}
buoy_checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
buoy_timing: null               # the key timing, for every node; without it, a node keeps the one that it has
# Without a default: buoy_deb, a URL or a path on the node; buoy_floating_ips, buoy_secret, buoy_token.
