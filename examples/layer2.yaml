# Without a cloud: the balancers are on one Ethernet segment, and the holder has the
# addresses on its own interface, as with VRRP. See docs/layer2.md.
#
# The daemon needs two capabilities: buoy.service.d/layer2.conf.

cluster: web
node:
  id: lb1
  listen: 10.114.0.2
floating_ips: [203.0.113.10, "2001:db8::10"]  # IPv4, IPv6, several of each

provider:
  layer2:
    interface: eth1                 # an Ethernet interface that is up; the same segment on all nodes
    # other_interfaces: {eth2: ["2001:db8::10"]}  # those of floating_ips that belong elsewhere
    verify_interval: 30s            # 5s..10m; how often to check on the network who holds them
    keep_without_majority: false    # true: the holder keeps them without a majority, and two machines may answer

checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
