# Converted from check-stops-keepalived.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (check-stops-keepalived.conf:6); the same on all members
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
  - name: web
    # TODO: it (check-stops-keepalived.conf:2) stops keepalived or looks for it, and keepalived will be gone. A check fails by its exit status alone
    # TODO: it (check-stops-keepalived.conf:2) does something that needs root: /usr/share/doc/buoy/docs/hooks.md
    # runs as the daemon's user (check-stops-keepalived.conf:2)
    command: [/bin/sh, -c, "pidof nginx || { systemctl stop keepalived; logger nginx is dead; }"]
    interval: 5s

# Not needed here: virtual_router_id (check-stops-keepalived.conf:8)
