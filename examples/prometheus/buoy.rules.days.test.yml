# promtool test rules buoy.rules.days.test.yml
#
# Alerts that take days, in steps of ten minutes. See buoy.rules.test.yml.
rule_files: [buoy.rules.yml]
evaluation_interval: 10m

tests:
  # Begun after 50 minutes. Members are restarted meanwhile, also the one that is drained.
  - name: forgotten maintenance
    interval: 5m
    input_series:
      - {series: 'buoy_paused{cluster="web",node="lb1"}', values: '0x9 1x300 stale _x2 1x300'}
      - {series: 'buoy_paused{cluster="web",node="lb2"}', values: '0x9 1x610'}
      - {series: 'buoy_member_drained{cluster="web",node="lb1",member="lb2"}', values: '0x9 1x610'}
      - {series: 'buoy_member_drained{cluster="web",node="lb2",member="lb2"}', values: '0x9 1x300 stale _x2 1x300'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2920m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2940m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyPausedForDays",alertstate="firing",cluster="web",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyDrainedForDays",alertstate="firing",cluster="web",member="lb2",severity="warning"}', value: 1}

  # The witness has no provider, and so another digest. lb2 has been neither upgraded nor reconfigured.
  - name: members that differ
    interval: 5m
    input_series:
      - {series: 'buoy_info{cluster="web",node="lb1",role="balancer",version="1.1.0",config_digest="b"}', values: '1x300'}
      - {series: 'buoy_info{cluster="web",node="lb2",role="balancer",version="1.0.0",config_digest="a"}', values: '1x300'}
      - {series: 'buoy_info{cluster="web",node="lb3",role="witness",version="1.1.0",config_digest="c"}', values: '1x300'}
      - {series: 'buoy_info{cluster="shop",node="shop1",role="balancer",version="1.0.0",config_digest="s"}', values: '1x300'}
      - {series: 'buoy_info{cluster="shop",node="shop2",role="witness",version="1.0.0",config_digest="t"}', values: '1x300'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyConfigSkew",alertstate="firing",cluster="web",role="balancer",severity="warning"}', value: 1}
      - expr: ALERTS{alertstate="firing",alertname="BuoyVersionsDiffer"}
        eval_time: 1450m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyVersionsDiffer",alertstate="firing",cluster="web",severity="warning"}', value: 1}

  # web dies after an hour, and stays dead for longer than the rules look back.
  - name: a cluster stays dead
    interval: 5m
    input_series:
      - {series: 'up{instance="lb1"}', values: '1x11 0x600'}
      - {series: 'buoy_clients_served{cluster="web",instance="lb1"}', values: '1x11 stale'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing",severity="critical"}
        eval_time: 49h
        exp_samples:
          - labels: 'ALERTS{alertname="BuoyNoMemberAnswers",alertstate="firing",cluster="web",severity="critical"}'
            value: 1
      - expr: round(100 * avg_over_time(cluster:buoy_clients_served:max[30d]))
        eval_time: 49h
        exp_samples:
          - {labels: '{cluster="web"}', value: 2}
