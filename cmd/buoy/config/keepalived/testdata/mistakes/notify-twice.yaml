# Converted from notify-twice.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (notify-twice.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]
# TODO: keep this on both, or better add a third member. A pair has limits: /usr/share/doc/buoy/docs/pair.md
pair: true

priority: 120

floating_ips: [203.0.113.10]
provider:
  # instead of /usr/local/bin/assign-ip (notify-twice.conf:10). TODO: the API token, in /etc/buoy/do-token
  digitalocean: {}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  # notify_master (notify-twice.conf:11): keepalived ignores it, because there is another one before it

# Not needed here: virtual_router_id (notify-twice.conf:4)
