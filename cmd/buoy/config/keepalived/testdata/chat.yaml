# Converted from chat.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (chat.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 110

floating_ips: [10.0.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}
  # TODO: /etc/keepalived/chat.sh (chat.conf:13): does it move the address? Then the provider has to run it: /usr/share/doc/buoy/docs/command.md

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  on_master: [/etc/keepalived/chat.sh]

# Not needed here: virtual_router_id (chat.conf:4)
