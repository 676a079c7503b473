lookup_options:
  buoy::config: {merge: deep}
  buoy::secret: {convert_to: Sensitive}
  buoy::token: {convert_to: Sensitive}

buoy::config:
  cluster: web
  floating_ips: [203.0.113.10]
  provider:
    digitalocean: {}
  checks:
    - haproxy:
        socket: /run/haproxy/admin.sock
        monitor: http://127.0.0.1:80/buoy-health
