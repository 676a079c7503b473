# Converted from dual-stack.conf. Do what TODO says, then run: buoy check

# v4, v6 are independent in keepalived, and one cluster here. To separate them: --instance NAME
cluster: v4                         # v4, v6 (dual-stack.conf:1); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (dual-stack.conf:1)
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

priority: 110
# advert_int 0.1 (dual-stack.conf:6): buoy has timing instead, whose default tolerates short pauses

# 192.168.1.100/24 (dual-stack.conf:8): buoy adds a /32, and no route. If no other address on eth0 is in 192.168.1.0/24, add a permanent route: 192.168.1.0/24 dev eth0
# eth0 needs an IPv4 address of its own too, even 169.254.7.2/32: Linux deletes its routes with its last one
# 2001:db8::100/64 (dual-stack.conf:12): buoy adds a /128, and no route. If no other address on eth0 is in 2001:db8::/64, add a permanent route: 2001:db8::/64 dev eth0
floating_ips: [192.168.1.100, 192.168.1.101, "2001:db8::100", "2001:db8::101"]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (dual-stack.conf:3), version (dual-stack.conf:5),
#   virtual_router_id (dual-stack.conf:17)
