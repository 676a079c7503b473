# A balancer that runs programs when its state changes, and alerts people to problems.
# For the arguments, and the differences from keepalived: docs/hooks.md.

cluster: web
node:
  id: lb1
  listen: 10.114.0.2
floating_ips: [203.0.113.10]
provider:
  digitalocean: {}                  # moves the address; no hook has to

checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health

hooks:
  on_master: [/usr/bin/logger, -t, buoy-hook, "lb1 holds the address"]
  on_fault: /usr/bin/logger -t buoy-hook "lb1 is unfit"    # the same, as keepalived writes it
  notify: /etc/buoy/hook.sh         # examples/hook.sh; also gets INSTANCE web MASTER 100

# Mail and webhooks. The URLs contain passwords, so they are in a file of their own
# (examples/alerts), which belongs to the daemon's user, mode 0600, like the secret:
#   install -m 600 -o buoy alerts /etc/buoy/
alerts: ["file:/etc/buoy/alerts"]
