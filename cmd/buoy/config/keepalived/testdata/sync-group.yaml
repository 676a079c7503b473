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
# 10.114.0.100/20 (sync-group.conf:30): buoy adds a /32, and no route. If no other address on eth1 is in 10.114.0.0/20, add a permanent route: 10.114.0.0/20 dev eth1
# eth1 needs an IPv4 address of its own too, even 169.254.7.2/32: Linux deletes its routes with its last one
floating_ips: [192.168.1.100, 10.114.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2:
    interface: eth0                 # TODO: is eth0 the outside interface? Of the others, buoy watches only the carrier
    # if node.listen is on one of these interfaces, the loss of that network takes all addresses down
    other_interfaces:
      eth1: [10.114.0.100]

# track_interface eth0 (sync-group.conf:31) needs no check: all addresses move if it loses its carrier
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
