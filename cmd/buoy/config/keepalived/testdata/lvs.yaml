# Converted from lvs.conf. Do what TODO says, then run: buoy check

cluster: vi-1                       # VI_1 (lvs.conf:11); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (lvs.conf:11)
# authentication (lvs.conf:17): members share /etc/buoy/secret instead; `buoy keygen` makes it
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

# state MASTER (lvs.conf:12) does not matter, in keepalived or here: the highest priority does
# advert_int 1 (lvs.conf:16): buoy has timing instead, whose default tolerates short pauses

floating_ips: [192.168.1.11]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# static_routes (lvs.conf:7) has no counterpart: it belongs to the system's network configuration
# virtual_server 192.168.1.11 443 (lvs.conf:26) has no counterpart: buoy does not balance connections; HAProxy does, or keepalived without vrrp_instance

# Not needed here: router_id (lvs.conf:3), lvs_sync_daemon (lvs.conf:4),
#   virtual_router_id (lvs.conf:14)
