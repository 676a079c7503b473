# Converted from assign-ip.conf. Do what TODO says, then run: buoy check

cluster: vi-1                       # VI_1 (assign-ip.conf:18); the same on all members
node:
  id: lb1
  listen: 10.114.0.2
# authentication (assign-ip.conf:30): members share /etc/buoy/secret instead; `buoy keygen` makes it
peers: [10.114.0.3, 10.114.0.4]

floating_ips: [203.0.113.10]
provider:
  # instead of /usr/bin/assign-ip (assign-ip.conf:39). TODO: the API token, in /etc/buoy/do-token
  digitalocean: {}

checks:
  - name: chk_haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (assign-ip.conf:13)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""

# no alerts: without smtp_alert, keepalived sends nothing to notification_email (assign-ip.conf:4)

# Not needed here: smtp_connect_timeout (assign-ip.conf:9), router_id (assign-ip.conf:10),
#   virtual_router_id (assign-ip.conf:23)
