# Converted from nopreempt.conf. Do what TODO says, then run: buoy check

cluster: lb                         # LB (nopreempt.conf:21); the same on all members
node:
  id: lb1
  listen: 127.0.0.1                 # TODO: this node's own address on eth0 (nopreempt.conf:21)
# authentication (nopreempt.conf:29): members share /etc/buoy/secret instead; `buoy keygen` makes it
peers: []                           # TODO: the other members (buoy has no multicast): two more, one may be a witness

priority: 150
preempt: false                      # still takes over from a holder whose weighted check fails (nopreempt.conf:23)
# advert_int 1 (nopreempt.conf:27): buoy has timing instead, whose default tolerates short pauses

# 192.168.1.100/24 (nopreempt.conf:34): buoy adds a /32, and no route. If no other address on eth0 is in 192.168.1.0/24, add a permanent route: 192.168.1.0/24 dev eth0
# eth0 needs an IPv4 address of its own too, even 169.254.7.2/32: Linux deletes its routes with its last one
floating_ips: [192.168.1.100]
# vrrp_garp_master_refresh 60 (nopreempt.conf:11): buoy announces each address once a minute
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth0}

checks:
  - name: check_haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (nopreempt.conf:14)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  on_master: [/etc/keepalived/state.sh, master]
  on_backup: [/etc/keepalived/state.sh, backup]
  on_fault: [/etc/keepalived/state.sh, fault]
  on_stop: [/etc/keepalived/state.sh, "going down"]
  # its first arguments are INSTANCE and the name of the cluster (nopreempt.conf:43)
  notify: [/etc/keepalived/state.sh]

alerts:
  - "smtp://192.168.1.25:25/?from=lb1@example.com&to=ops@example.com,oncall@example.com&starttls=no"

# Not needed here: router_id (nopreempt.conf:2), enable_script_security (nopreempt.conf:9),
#   script_user (nopreempt.conf:10), virtual_router_id (nopreempt.conf:25)
