# Converted from hetzner.conf. Do what TODO says, then run: buoy check

cluster: vi-1                       # VI_1 (hetzner.conf:7); the same on all members
node:
  id: lb1
  listen: 10.114.0.2
peers: [10.114.0.3]
# TODO: keep this on both, or better add a third member. A pair has limits: /usr/share/doc/buoy/docs/pair.md
pair: true

priority: 99

floating_ips: [203.0.113.10]
provider:
  # instead of /etc/keepalived/failover.sh (hetzner.conf:22). TODO: the API token, in /etc/buoy/hcloud-token
  hetzner: {}

checks:
  - name: chk_haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (hetzner.conf:1)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""
    # weight 2 (hetzner.conf:1) is left out: with it, each restart of HAProxy would move the address away and back

# Not needed here: virtual_router_id (hetzner.conf:10)
