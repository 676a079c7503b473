# Converted from two-reserved-ips.conf. Do what TODO says, then run: buoy check

# WEB, MAIL are independent in keepalived, and one cluster here. To separate them: --instance NAME
cluster: web                        # WEB, MAIL (two-reserved-ips.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10, 203.0.113.20]
spread: true                        # the balancers share the addresses: a droplet has at most one of each family
provider:
  # instead of /usr/local/bin/assign-ip (two-reserved-ips.conf:10). TODO: the API token, in /etc/buoy/do-token
  digitalocean: {}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  # notify_master (two-reserved-ips.conf:20) uses the API of the cloud, which is now the provider's task

# Not needed here: virtual_router_id (two-reserved-ips.conf:4),
#   virtual_router_id (two-reserved-ips.conf:14)
