# Converted from byte-order-mark.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (byte-order-mark.conf:4); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [203.0.113.10]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

checks:
  - name: haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (byte-order-mark.conf:1)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""

# Not needed here: virtual_router_id (byte-order-mark.conf:6)
