# Converted from redirect.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (redirect.conf:6); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

# If the balancer is HAProxy, add a haproxy check and ports, or buoy notices its faults late or never:
# /usr/share/doc/buoy/docs/from-keepalived.md#the-check-of-haproxy
checks:
  - name: web
    command: [/usr/bin/curl, -sf, "http://127.0.0.1/"] # runs as the daemon's user (redirect.conf:2)

# Not needed here: virtual_router_id (redirect.conf:8)
