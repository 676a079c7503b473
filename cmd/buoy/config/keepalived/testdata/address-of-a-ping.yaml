# Converted from address-of-a-ping.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (address-of-a-ping.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]
# TODO: keep this on both, or better add a third member. A pair has limits: /usr/share/doc/buoy/docs/pair.md
pair: true

priority: 120

floating_ips: [203.0.113.10]
provider:
  # instead of /bin/sh (address-of-a-ping.conf:13). TODO: the API token, in /etc/buoy/do-token
  digitalocean: {}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (address-of-a-ping.conf:4)
