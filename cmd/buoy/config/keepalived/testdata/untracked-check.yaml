# Converted from untracked-check.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (untracked-check.conf:5); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy
  # TODO: haproxy (untracked-check.conf:2) is tracked by no instance, so keepalived ignores it; add it if it should count

# Not needed here: virtual_router_id (untracked-check.conf:7)
