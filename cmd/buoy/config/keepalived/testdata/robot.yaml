# Converted from robot.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (robot.conf:2); the same on all members
node:
  id: lb1
  listen: 198.51.100.7              # TODO: an address on a private network is better
  allow_public_listen: true
peers: [198.51.100.8]               # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 110

floating_ips: [203.0.113.10]
provider:
  command:
    claim: [/usr/bin/curl, -sf, -K, /etc/keepalived/login, "https://robot-ws.your-server.de/failover/{ip}", -d, active_server_ip=198.51.100.9]
    # TODO: holder: [/a/program, "{ip}"], so that buoy can verify the holder: /usr/share/doc/buoy/docs/command.md

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks: []                          # keepalived.conf has no checks to carry over; without this line buoy checks HAProxy

# Not needed here: virtual_router_id (robot.conf:4)
