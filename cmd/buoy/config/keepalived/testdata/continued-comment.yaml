# Converted from continued-comment.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (continued-comment.conf:9); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth1 (continued-comment.conf:9)
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

priority: 120

floating_ips: [10.0.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (continued-comment.conf:10)
