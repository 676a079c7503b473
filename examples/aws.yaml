# A balancer on EC2 with an Elastic IP. It needs an instance role, and no token: see docs/aws.md.

cluster: web
node:
  id: lb1
  listen: 10.0.0.2                  # the instance's primary private address
floating_ips: [203.0.113.10]
provider:
  aws:
    instance_id: auto               # from the metadata service, or the ID
    # api_url: https://ec2.eu-central-1.amazonaws.com/  # default: that of the instance's region
    metadata_url: http://169.254.169.254/
    verify_interval: 30s            # 5s..10m; how often the leader checks who has the address
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
