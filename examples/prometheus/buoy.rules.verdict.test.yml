# promtool test rules buoy.rules.verdict.test.yml
#
# The alerts on the verdict, and the availability, with the intervals of prometheus.yml. "1x19" is 20 values, or five
# minutes. See buoy.rules.test.yml.
rule_files: [buoy.rules.yml]
evaluation_interval: 15s

tests:
  # Two members of web die in minute 5, and return in minute 10. shop is in the same job.
  - name: one member is left
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x79'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x19 0x19 1x39'}
      - {series: 'up{instance="lb2"}', values: '1x19 0x19 1x39'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb2"}', values: '1x19 stale _x19 1x39'}
      - {series: 'up{instance="lb3"}', values: '1x19 0x19 1x39'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb3"}', values: '1x19 stale _x19 1x39'}
      - {series: 'up{instance="shop1"}', values: '1x79'}
      - {series: 'buoy_clients_served{cluster="shop",instance="shop1"}', values: '1x79'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 5m15s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyClientsNotServed",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 9m45s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyClientsNotServed",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - {expr: 'ALERTS{severity="critical"}', eval_time: 10m, exp_samples: []}
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 19m45s
        exp_samples:
          - {labels: '{cluster="web"}', value: 75}
          - {labels: '{cluster="shop"}', value: 100}

  # One scrape sees a failover. Then lb2 is cut off from the members, lb3 dies, and lb4 replaces its target.
  - name: faults that clients survive
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x79'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x9 0 1x68'}
      - {series: 'up{instance="lb2"}', values: '1x79'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb2"}', values: '1x9 0 1x8 0x59'}
      - {series: 'up{instance="lb3"}', values: '1x19 0x29 stale'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb3"}', values: '1x9 0 1x8 stale'}
      - {series: 'up{instance="lb4"}', values: '_x50 0x9 1x19'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb4"}', values: '_x60 0 1x18'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 19m45s
        exp_samples: []

  # web begins in minute 5, dies in minute 10, and returns in minute 25. Its series then end without a mark, as they
  # do if Prometheus restarts meanwhile.
  - name: all members die beside a living cluster
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '0x19 1x19 0x59 1x19'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '_x20 1x19 _x60 1x19'}
      - {series: 'buoy_info{cluster="web",instance="lb1",role="balancer"}', values: '_x20 1x19 _x60 1x19'}
      - {series: 'up{instance="lb2"}', values: '0x19 1x19 0x79'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb2"}', values: '_x20 1x19 stale'}
      - {series: 'up{instance="shop1"}', values: '1x119'}
      - {series: 'buoy_clients_served{cluster="shop",instance="shop1"}', values: '1x119'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 10m45s
        exp_samples: []
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyNoMemberAnswers",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 24m45s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyNoMemberAnswers",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - {expr: 'ALERTS{severity="critical"}', eval_time: 25m, exp_samples: []}
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 29m45s
        exp_samples:
          - {labels: '{cluster="web"}', value: 40}
          - {labels: '{cluster="shop"}', value: 100}

  # web dies in minute 5, and its targets are removed in minute 10.
  - name: a cluster is given up
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x19 0x19 stale'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x19 stale'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 9m45s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyNoMemberAnswers",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - {expr: 'ALERTS{severity="critical"}', eval_time: 10m, exp_samples: []}
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 20m
        exp_samples:
          - {labels: '{cluster="web"}', value: 50}

  # The machine moves from web to shop in minute 5, and dies in minute 10.
  - name: a target changes its cluster
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x39 0x19'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x19 stale'}
      - {series: 'buoy_clients_served{cluster="shop",instance="lb1"}', values: '_x20 1x19 stale'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 10m45s
        exp_samples: []
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 14m
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyNoMemberAnswers",alertstate="firing",cluster="shop",severity="critical"}'
            value: 1

  # The node waits for its peers for five minutes.
  - name: a cluster is formed
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x39'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '0x19 1x19'}
      - {series: 'buoy_info{cluster="web",instance="lb1"}', values: '1x19 stale'}
      - {series: 'buoy_info{cluster="web",instance="lb1",role="balancer"}', values: '_x20 1x19'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 9m45s
        exp_samples: []
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 9m45s
        exp_samples:
          - {labels: '{cluster="web"}', value: 100}

  # No member has the verdict. They die in minute 5.
  - name: members without a verdict
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x19 0x19'}
      - {series: 'buoy_info{cluster="web",instance="lb1",role="balancer"}', values: '1x19 stale'}
      - {series: 'buoy_problems{cluster="web",instance="lb1"}', values: '0x19 stale'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 9m45s
        exp_samples: []
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 9m45s
        exp_samples: []

  # Only lb2 has the verdict. It is cut off in minute 5, dead from minute 10 to 15, and sees an outage in minute 20.
  # In minute 12, lb1 has a problem that harms no client.
  - name: an upgrade
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x99'}
      - {series: 'buoy_info{cluster="web",instance="lb1",role="balancer"}', values: '1x99'}
      - {series: 'buoy_problems{cluster="web",instance="lb1"}', values: '0x47 1x7 0x23 1x19'}
      - {series: 'up{instance="lb2"}', values: '1x39 0x19 1x39'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb2"}', values: '1x19 0x19 stale _x19 1x19 0x19'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])
        eval_time: 20m
        exp_samples: []
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 19m45s
        exp_samples:
          - {labels: '{cluster="web"}', value: 100}
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 20m15s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyClientsNotServed",alertstate="firing",cluster="web",severity="critical"}'
            value: 1

  # The leader counts no problem, but its verdict is in doubt.
  - name: the verdict overrules the problems
    interval: 15s
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x39'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x19 0x19'}
      - {series: 'buoy_problems{cluster="web",instance="lb1"}', values: '0x39'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 5m15s
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyClientsNotServed",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
