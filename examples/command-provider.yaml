# Any other cloud, and one check of each kind with the defaults of that kind.

cluster: web
node:
  id: lb1
  listen: 10.114.0.2
floating_ips: [203.0.113.10]

provider:
  command:
    # Lists, since no shell runs them. {ip} is the address, {instance} the value below.
    # Exit status 0 of claim means: accepted. The whole contract is in docs/command.md.
    claim: [/usr/local/bin/assign-ip, "{ip}", "{instance}"]
    # Prints the instance that holds the address. Without it, buoy cannot see that something
    # else has moved it, and shows the address as not confirmed.
    holder: [/usr/local/bin/show-ip-holder, "{ip}"]
    instance: lb1                   # this node's name for the cloud; default: node.id
    timeout: 10s                    # 100ms..1m
    verify_interval: 30s            # 5s..10m

checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health

  - name: site
    http:
      url: http://127.0.0.1:80/     # or https, to which the next four apply
      host: ""                      # the Host header; default: the host of the URL
      server_name: ""               # the name in the certificate; default: host
      ca_file: ""                   # certificates to trust, PEM; default: the system's
      insecure: false               # true: accept any certificate
      status: [200, 204]            # default: 200 to 299; redirects are not followed
      soft_status: [502, 503, 504]  # default: none; count as if HAProxy had no usable backend
      soft_weight: -20
    interval: 500ms
    timeout: 500ms
    rise: 2
    fall: 2
    weight: -20

  - name: port
    tcp:
      address: 127.0.0.1:80         # shows that something listens, not that it works;
                                    # the program there gets no connection
    interval: 500ms
    timeout: 500ms
    rise: 2
    fall: 2
    weight: -20

  - name: running
    process:
      name: haproxy                 # as `ps -o comm` shows it
      # pidfile: /run/haproxy.pid   # or this, or both
    interval: 200ms                 # the end of a process is always noticed at once
    timeout: 250ms
    rise: 2
    fall: 1

  - name: script                    # behaves exactly like keepalived's vrrp_script
    command: [/usr/local/bin/check-web, --quick]
    interval: 2s
    timeout: 2s                     # default: interval
    rise: 1
    fall: 1
    weight: -20
    reverse: false
    init_fail: false                # true: failing until `rise` successes; false: one is enough
