# Converted from lines-for-hosts.conf. Do what TODO says, then run: buoy check
# For @lb1. The lines for @lb2 are left out: --host NAME converts them

cluster: web                        # WEB (lines-for-hosts.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 150

floating_ips: [10.0.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (lines-for-hosts.conf:4)
