# /etc/buoy/buoy.yaml for a secondary private address in one subnet at AWS. README.md has the steps.
cluster: web
node:
  id: lb1                            # CHANGE: the name of this machine
  listen: 10.0.1.11                  # CHANGE: its primary private address
floating_ips: [10.0.1.100]           # CHANGE: a free address of the balancers' subnet
provider:
  command:
    # CHANGE: the region and the VPC, in both lines
    claim: [/usr/local/bin/aws-private-ip, claim, address, eu-central-1, vpc-0123456789abcdef0, "{ip}", "{instance}"]
    holder: [/usr/local/bin/aws-private-ip, holder, address, eu-central-1, vpc-0123456789abcdef0, "{ip}", "{instance}"]
    instance: eni-0123456789abcdef0  # CHANGE: the network interface of this machine
    timeout: 1m                      # a claim starts the CLI twice
    verify_interval: 30s
checks:
  - haproxy:
      socket: /run/haproxy/admin.sock
      monitor: http://127.0.0.1:80/buoy-health
