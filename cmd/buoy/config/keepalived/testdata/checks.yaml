# Converted from checks.conf. Do what TODO says, then run: buoy check

cluster: web                        # web (checks.conf:40); the same on all members
node:
  id: lb1
  listen: 10.114.0.2
peers: [10.114.0.3, 10.114.0.4]

floating_ips: [10.114.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}

checks:
  - name: link-eth0
    command: [/bin/grep, -q, "1", /sys/class/net/eth0/carrier] # for track_interface (checks.conf:53)
    interval: 1s
    weight: -20
  - name: haproxy
    haproxy:                        # also detects hangs, and checks 5 times a second (checks.conf:2)
      # TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg
      monitor: ""
    # weight 10 (checks.conf:2) is left out: with it, each restart of HAProxy would move the address away and back
  - name: site
    command: [/usr/bin/curl, -sf, -o, /dev/null, "http://127.0.0.1/health"] # runs as the daemon's user (checks.conf:7)
    interval: 5s
    timeout: 2s
    rise: 2
    fall: 3
    weight: -30
  - name: any_answer
    command: [/usr/bin/env, curl, -s, "http://127.0.0.1:8080/"] # runs as the daemon's user (checks.conf:15)
    interval: 10s                   # was 1m (checks.conf:15); a failure has to count within 30s
    timeout: 1m
    fall: 3
  - name: port
    tcp: {address: "127.0.0.1:80"}
    interval: 1s
    timeout: 1s
    rise: 1
    fall: 1
  - name: uplink
    command: [/bin/ping, -c, "1", -W, "1", "192.168.1.1"] # runs as the daemon's user (checks.conf:24)
    interval: 10s
    init_fail: true
    weight: 20
    reverse: true
  - name: pipeline
    # keepalived ran only ip (checks.conf:31), with the rest as its arguments. Here a shell runs all of it, so it may now fail
    command: [/bin/sh, -c, "ip route | grep -q default"] # runs as the daemon's user (checks.conf:31)
    interval: 1s
  # TODO: unused (checks.conf:34) is tracked by no instance, so keepalived ignores it; add it if it should count

# delay (checks.conf:5) has no counterpart: fall and rise have the same purpose
# track_file maintenance (checks.conf:37) has no counterpart: a check of kind command can read the file
# track_file (checks.conf:65) has no counterpart: a check of kind command can read the file

# Not needed here: virtual_router_id (checks.conf:42)
