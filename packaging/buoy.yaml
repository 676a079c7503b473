# What buoy does on this machine. `sudo buoy setup` writes this file, and starts buoy. By hand: fill in the two
# lines marked <-, then
#
#   (umask 077 && buoy keygen > /etc/buoy/secret)   once; the other machines get a copy
#   put the API token into /etc/buoy/do-token
#   cd /etc/buoy && chmod 600 secret do-token && chown buoy secret do-token
#   systemctl enable --now buoy
#   buoy init                                       on the others: buoy join ADDRESS
#
# `buoy check` checks this file. All keys: man buoy.yaml; other clouds: /usr/share/doc/buoy/examples

cluster: web                # the same on all machines

# The default timers tolerate short pauses and lost packets. Keep them the same on all machines.
# timing: {heartbeat: 900ms}

node:
  listen:                   # <- this machine's address in the private network, such as 10.114.0.2

floating_ips: []            # <- what moves between the machines, such as [203.0.113.10]

priority: 100               # the healthy machine with the highest holds the address

provider:
  digitalocean: {}

checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health  # see haproxy.cfg in the examples
