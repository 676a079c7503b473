# Converted from address-on-lo.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (address-on-lo.conf:2); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10]
provider:
  command:
    claim: [/usr/bin/az, network, nic, ip-config, update, --resource-group, web, --nic-name, lb1, --name, vip, --public-ip-address, web]
    # TODO: holder: [/a/program, "{ip}"], so that buoy can verify the holder: /usr/share/doc/buoy/docs/command.md

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (address-on-lo.conf:4)
