# A balancer on Hetzner Cloud with a floating IPv4 and a floating IPv6: see docs/clouds.md.

cluster: web
node:
  id: lb1
  listen: 10.0.0.2                  # the server's address in a private network
floating_ips:
  - 203.0.113.10
  - 2001:db8:0:1::53                # any address of a floating IPv6's /64
provider:
  hetzner:
    token_file: /etc/buoy/hcloud-token  # mode 0600, the daemon's user's; re-read when it changes
    server_id: auto                 # from the metadata service, or the number
    api_url: https://api.hetzner.cloud/v1/
    metadata_url: http://169.254.169.254/
    verify_interval: 30s            # 5s..10m; how often the leader checks who has the address
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
