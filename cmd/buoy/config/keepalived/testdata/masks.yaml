# Converted from masks.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (masks.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

# 10.0.0.100/24 (masks.conf:11): buoy adds a /32, and no route. If no other address on eth1 is in 10.0.0.0/24, add a permanent route: 10.0.0.0/24 dev eth1
# eth1 needs an IPv4 address of its own too, even 169.254.7.2/32: Linux deletes its routes with its last one
floating_ips: [10.0.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (masks.conf:4)
