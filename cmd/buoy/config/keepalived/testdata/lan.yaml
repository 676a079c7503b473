# Converted from lan.conf. Do what TODO says, then run: buoy check

cluster: vi-1                       # VI_1 (lan.conf:9); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (lan.conf:9)
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

# state MASTER (lan.conf:11) does not matter, in keepalived or here: the highest priority does
priority: 101

floating_ips: [192.168.1.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

checks:
  - name: chk_haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (lan.conf:3)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""
    # weight 2 (lan.conf:3) is left out: with it, each restart of HAProxy would move the address away and back

# Not needed here: virtual_router_id (lan.conf:12)
