# Converted from active-active.conf. Do what TODO says, then run: buoy check

cluster: vi-2                       # VI_2 (active-active.conf:19); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (active-active.conf:19)
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

floating_ips: [192.168.1.102]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

checks:
  - name: chk_nginx
    process: {name: nginx}          # buoy detects its exit at once (active-active.conf:2)

# VI_1 (active-active.conf:7) is another cluster: a second daemon, with its own port, data_dir, socket and http

# Not needed here: virtual_router_id (active-active.conf:22)
