# Prometheus for one or more buoy clusters. Each member has to be scraped: with `http: 10.114.0.2:7401`
# in its buoy.yaml, and a firewall that lets in Prometheus alone.
#
# Start Prometheus with --storage.tsdb.retention.time=32d, or a month's availability covers only 15 days.
global:
  # With longer times, BuoyClientsNotServed may take more than a minute.
  scrape_interval: 15s
  scrape_timeout: 5s
  evaluation_interval: 15s

rule_files: [buoy.rules.yml]

scrape_configs:
  - job_name: buoy          # the rules and the dashboard use this name
    static_configs:
      - targets: [10.114.0.2:7401, 10.114.0.3:7401, 10.114.0.4:7401]
