# Converted from aws.conf. Do what TODO says, then run: buoy check

cluster: vi-1                       # VI_1 (aws.conf:1); the same on all members
node:
  id: lb1
  listen: 198.51.100.2              # TODO: an address on a private network is better
  allow_public_listen: true
peers: [198.51.100.3]
# TODO: keep this on both, or better add a third member. A pair has limits: /usr/share/doc/buoy/docs/pair.md
pair: true

priority: 101
preempt: false                      # still takes over from a holder whose weighted check fails (aws.conf:5)

floating_ips: [203.0.113.10]
# 10.114.0.200 (aws.conf:11) is left out: a cloud moves only its own addresses. If clients use this one: /usr/share/doc/buoy/docs/layer2.md
provider:
  # instead of /usr/bin/aws (aws.conf:13). TODO: give the instance a role; sudo buoy doctor prints its policy
  aws: {}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# notify_master_rx_lower_pri (aws.conf:14) has no counterpart: buoy itself takes the address back

# Not needed here: virtual_router_id (aws.conf:3)
