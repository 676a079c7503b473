# nginx instead of HAProxy, with nginx.conf. Traefik, Envoy and others: docs/other-balancers.md.

cluster: web
node:
  id: lb1
  listen: 10.114.0.2
floating_ips: [203.0.113.10]
provider:
  digitalocean: {}

ports: [80]                         # where clients connect; default: the ports of the checks

checks:
  - name: nginx                     # its end is noticed at once
    process:
      pidfile: /run/nginx.pid

  - name: site
    http:
      url: http://127.0.0.1:8081/buoy-health
      # nginx works, but its servers do not: lowers the priority, as for HAProxy without backends.
      soft_status: [500, 502, 503, 504]
      soft_weight: -20              # default
    timeout: 1s
