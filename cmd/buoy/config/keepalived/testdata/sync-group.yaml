# Converted from sync-group.conf. Do what TODO says, then run: buoy check

cluster: vg-1                       # VG_1 (sync-group.conf:2); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (sync-group.conf:11)
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

priority: 120
preempt_delay: 30s                  # does not delay the takeover from a holder that has failed (sync-group.conf:16)

# 192.168.1.100/24 (sync-group.conf:18): buoy adds a /32, and no route. If no other address on eth0 is in 192.168.1.0/24, add a permanent route: 192.168.1.0/24 dev eth0
# eth0 needs an IPv4 address of its own too, even 169.254.7.2/32: Linux deletes its routes with its last one
# 10.114.0.100/20 (sync-group.conf:30) is left out: one interface carries all addresses, here eth0, and this was on eth1. TODO: a cluster of its own
floating_ips: [192.168.1.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  on_master: [/etc/keepalived/state.sh, master]
  # its first arguments are INSTANCE and the name of the cluster (sync-group.conf:8)
  notify: [/etc/keepalived/state.sh]

# virtual_routes (sync-group.conf:20) has no counterpart: a hook on_master can set routes

# Not needed here: virtual_router_id (sync-group.conf:14), virtual_router_id (sync-group.conf:28)
