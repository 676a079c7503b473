#cloud-config
# User data for three droplets called lb1, lb2 and lb3, the same for each. They find each other and
# form a cluster by themselves, as soon as they have the secret and the token.
#
# Neither is in here, on purpose: every process on a droplet, as any user, can read its user data
# as long as the droplet exists:
#   curl http://169.254.169.254/metadata/v1/user-data
# Copy them when the droplets are running: see copy-secrets.sh. Until then systemd tries once a second
# to start the daemon.

packages: [curl, haproxy, jq]

write_files:
  - path: /etc/systemd/system/buoy.service.d/configure.conf
    content: |
      [Service]
      ExecStartPre=+/usr/local/sbin/buoy-configure

  # Writes buoy.yaml at the first start, when the droplets have their addresses.
  - path: /usr/local/sbin/buoy-configure
    permissions: "0755"
    content: |
      #!/bin/sh
      set -eu
      file=/etc/buoy/buoy.yaml
      ! grep -qs "^bootstrap_expect: 3" $file || exit 0

      token=$(cat /etc/buoy/do-token)
      own=$(curl -fsS http://169.254.169.254/metadata/v1/interfaces/private/0/ipv4/address)
      peers=$(printf "Authorization: Bearer %s" "$token" |
        curl -fsS -H @- "https://api.digitalocean.com/v2/droplets?per_page=200" |
        jq -c '[.droplets[] | select(.name | IN("lb1", "lb2", "lb3"))
          | .networks.v4[] | select(.type == "private").ip_address]')

      cat > $file.new <<END
      cluster: web
      node:
        listen: $own
      floating_ips: [203.0.113.10]
      provider:
        digitalocean: {}
      checks:
        - haproxy:
            socket: /run/haproxy/admin.sock
            monitor: http://127.0.0.1:80/buoy-health
      bootstrap_expect: 3
      peers: $peers
      END
      buoy check $file.new >/dev/null       # refuses it while one of the three is missing
      chown root:buoy $file.new
      chmod 0640 $file.new
      mv $file.new $file

  - path: /etc/haproxy/haproxy.cfg
    defer: true                   # until the package is installed
    content: |
      global
          user haproxy
          group haproxy
          stats socket /run/haproxy/admin.sock mode 660 group haproxy level user

      defaults
          mode http
          timeout connect 5s
          timeout client 50s
          timeout server 50s

      frontend www
          bind :80
          monitor-uri /buoy-health
          monitor fail if { stopping } || { nbsrv(app) lt 1 }
          default_backend app

      backend app
          option httpchk GET /
          server app1 10.114.0.11:8080 check

runcmd:
  - systemctl restart haproxy
  # Until buoy is released, put the package that `make deb` builds on a web server of your own.
  - curl -fsSL -o /tmp/buoy.deb https://github.com/buoy-lb/buoy/releases/download/v0.1.0/buoy_0.1.0_amd64.deb
  - apt-get install -y /tmp/buoy.deb
  - systemctl enable --now --no-block buoy
