# Members that identify each other by certificates from your own CA, instead of the secret.
# Every key is explained in buoy.yaml, and how to make the files in README.md.

cluster: web

node:
  id: lb1
  listen: 10.114.0.2

tls:
  cert_file: /etc/buoy/cert.pem     # this node's; any name will do. For clients and servers alike
  key_file: /etc/buoy/key.pem       # its key, mode 0600, the daemon's user's
  ca_file: /etc/buoy/ca.pem         # whoever has a certificate of this CA is a member: give the
                                    # cluster a CA of its own

floating_ips: [203.0.113.10]

provider:
  digitalocean: {}

checks:
  - haproxy:
      monitor: http://127.0.0.1:80/buoy-health
