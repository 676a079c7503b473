# Converted from unreadable-program.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (unreadable-program.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10]
provider:
  # TODO: /etc/keepalived/take-address.sh (unreadable-program.conf:13) cannot be read here: does it move the address? If keepalived itself did: /usr/share/doc/buoy/docs/layer2.md
  command:
    claim: [/etc/keepalived/take-address.sh]
    # TODO: holder: [/a/program, "{ip}"], so that buoy can verify the holder: /usr/share/doc/buoy/docs/command.md

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (unreadable-program.conf:4)
