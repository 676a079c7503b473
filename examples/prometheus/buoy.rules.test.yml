# promtool test rules buoy.rules.test.yml
#
# Series as three members export them, one value a minute. ALERTS is what Prometheus itself records;
# 0 samples expected: nothing fires. Annotations are compared for those alerts only that show a figure.
rule_files: [buoy.rules.yml]
evaluation_interval: 1m

tests:
  # lb1 leads and has the address. After half an hour it dies, and lb2 takes over; ten minutes later lb1
  # is back. Then another client moves the address away once, and an operator drains lb3 for an hour.
  - name: a day like others
    interval: 1m
    input_series:
      - {series: 'up{job="buoy",instance="lb1"}', values: '1x30 0x3 1x200'}
      - {series: 'up{job="buoy",instance="lb2"}', values: '1x234'}
      - {series: 'buoy_has_leader{cluster="web",node="lb1"}', values: '1x30 stale _x2 1x200'}
      - {series: 'buoy_has_leader{cluster="web",node="lb2"}', values: '1x30 0 1x202'}
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.10"}', values: '1x30 stale'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.10"}', values: '_x31 0 1x60 0 1x100'}
      - {series: 'buoy_eligible_members{cluster="web",node="lb1"}', values: '3x30 stale'}
      - {series: 'buoy_eligible_members{cluster="web",node="lb2"}', values: '_x31 2x3 3x60 2x60 3x40'}
      - {series: 'buoy_spare_voters{cluster="web",node="lb1"}', values: '1x30 stale'}
      - {series: 'buoy_spare_voters{cluster="web",node="lb2"}', values: '_x31 0x3 1x160'}
      - {series: 'buoy_member_reachable{cluster="web",node="lb2",member="lb1"}', values: '_x31 0x3 1x160'}
      - {series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb2"}', values: '0x30 1x200'}
      - {series: 'buoy_transitions_total{cluster="web",node="lb2",reason="drift"}', values: '0x90 1x140'}
      - {series: 'buoy_member_drained{cluster="web",node="lb2",member="lb3"}', values: '0x95 1x60 0x70'}
      - {series: 'buoy_api_requests_remaining{cluster="web",node="lb2"}', values: '4900x234'}
      - {series: 'buoy_api_requests_limit{cluster="web",node="lb2"}', values: '5000x234'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[4h])', eval_time: 230m, exp_samples: []}

  - name: HAProxy is broken everywhere
    interval: 1m
    input_series:
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.10"}', values: '1x5 0x10'}
      - {series: 'buoy_address_held{cluster="shop",node="shop1",ip="203.0.113.20"}', values: '1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyAddressNotHeld",alertstate="firing",cluster="web",ip="203.0.113.10",severity="critical"}', value: 1}

  # One cluster has lost its majority, the other has not, and one of its members is isolated.
  - name: no leader
    interval: 1m
    input_series:
      - {series: 'buoy_has_leader{cluster="web",node="lb1"}', values: '1x5 0x10'}
      - {series: 'buoy_has_leader{cluster="web",node="lb2"}', values: '1x5 stale'}
      - {series: 'buoy_has_leader{cluster="shop",node="shop1"}', values: '0x20'}
      - {series: 'buoy_has_leader{cluster="shop",node="shop2"}', values: '1x20'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyNoLeader",alertstate="firing",cluster="web",severity="critical"}', value: 1}

  # Each check sets the time of the check; the API answers for the last time in minute 10.
  - name: the API does not answer
    interval: 1m
    input_series:
      - {series: 'buoy_address_verified_timestamp_seconds{cluster="web",node="lb1",ip="203.0.113.10"}', values: '0+60x10 600x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m, exp_samples: []}
    alert_rule_test:
      - alertname: BuoyAddressNotVerified
        eval_time: 30m
        exp_alerts:
          - exp_labels: {cluster: web, ip: 203.0.113.10, severity: warning}
            exp_annotations:
              summary: The holder of 203.0.113.10 in cluster web has not been verified for 20m 0s
              description: >-
                buoy may be unable to move the address, and does not notice if something else moves it. "buoy status"
                shows the cloud's answer; correct the token or the route to the API.
              runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/errors.md#the-address-and-the-cloud

  # web has lost a member, lb4 was shut down cleanly, and shop has lost the health of all but one.
  - name: one more loss ends it
    interval: 1m
    input_series:
      - {series: 'buoy_eligible_members{cluster="web",node="lb1"}', values: '3x5 2x20'}
      - {series: 'buoy_spare_voters{cluster="web",node="lb1"}', values: '1x5 0x20'}
      - {series: 'buoy_member_reachable{cluster="web",node="lb1",member="lb2"}', values: '1x5 0x20'}
      - {series: 'buoy_member_reachable{cluster="web",node="lb1",member="lb3"}', values: '1x25'}
      - {series: 'buoy_member_reachable{cluster="web",node="lb1",member="lb4"}', values: '1x5 0x20'}
      - {series: 'buoy_member_off{cluster="web",node="lb1",member="lb2"}', values: '0x25'}
      - {series: 'buoy_member_off{cluster="web",node="lb1",member="lb4"}', values: '0x5 1x20'}
      - {series: 'up{job="buoy",instance="lb2"}', values: '1x5 0x20'}
      - {series: 'buoy_eligible_members{cluster="shop",node="shop1"}', values: '3x5 1x20'}
      - {series: 'buoy_spare_voters{cluster="shop",node="shop1"}', values: '1x25'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyNoRedundancy",alertstate="firing",cluster="web",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyNoRedundancy",alertstate="firing",cluster="shop",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyMemberDown",alertstate="firing",cluster="web",member="lb2",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyDaemonGone",alertstate="firing",instance="lb2",job="buoy",severity="warning"}', value: 1}

  # Four pairs: web is healthy, shop has lost its holder, mail its standby, and the holder of wiki keeps the vote.
  - name: pairs
    interval: 1m
    input_series:
      - {series: 'buoy_pair{cluster="web",node="lb2"}', values: '1x25'}
      - {series: 'buoy_spare_voters{cluster="web",node="lb2"}', values: '0x25'}
      - {series: 'buoy_eligible_members{cluster="web",node="lb2"}', values: '2x25'}
      - {series: 'buoy_pair{cluster="shop",node="shop2"}', values: '1x25'}
      - {series: 'buoy_spare_voters{cluster="shop",node="shop2"}', values: '0x25'}
      - {series: 'buoy_eligible_members{cluster="shop",node="shop2"}', values: '2x5 1x20'}
      - {series: 'buoy_pair{cluster="mail",node="mail1"}', values: '1x25'}
      - {series: 'buoy_has_leader{cluster="mail",node="mail1"}', values: '1x5 0x20'}
      - {series: 'buoy_pair{cluster="wiki",node="wiki1"}', values: '1x25'}
      - {series: 'buoy_spare_voters{cluster="wiki",node="wiki1"}', values: '0x25'}
      - {series: 'buoy_eligible_members{cluster="wiki",node="wiki1"}', values: '2x25'}
      - {series: 'buoy_findings{cluster="wiki",node="wiki1",code="holder_votes",health="warning",member="wiki2"}', values: '_x5 1x20'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyNoRedundancy",alertstate="firing",cluster="shop",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyNoLeader",alertstate="firing",cluster="mail",severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyNoRedundancy",alertstate="firing",cluster="wiki",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="BuoyWarning",alertstate="firing",cluster="wiki",code="holder_votes",severity="warning"}', value: 1}

  # The address moves back and forth. The member that gets it counts the move. The third move is that
  # of minute 37. Scrapes and evaluations do not coincide, as in practice: increase() then returns a little more
  # than there was.
  - name: flapping
    interval: 45s
    input_series:
      - {series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb1"}', values: '0x9 1x39 2x60'}
      - {series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb2"}', values: '0x20 1x90'}
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.10"}', values: '1x110'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 37m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyFlapping",alertstate="firing",cluster="web",severity="warning"}', value: 1}

  # Three addresses move together in minutes 10, 11 and 12, and the leader changes.
  - name: fast flapping of several addresses
    interval: 1m
    input_series:
      - series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb1"}'
        values: '0x10 3x20'
      - series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb2"}'
        values: '0x9 3x1 6x20'
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.10"}', values: '1x9 stale'}
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.11"}', values: '1x9 stale'}
      - {series: 'buoy_address_held{cluster="web",node="lb1",ip="203.0.113.12"}', values: '1x9 stale'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.10"}', values: '_x10 1x20'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.11"}', values: '_x10 1x20'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.12"}', values: '_x10 1x20'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 11m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyFlapping",alertstate="firing",cluster="web",severity="warning"}', value: 1}

  # With spread, each failover moves two of six addresses, to two members. The first takes from minute 10 to 11, and
  # the next scrape of lb2 fails. lb1 restarts in minute 15, and lb3 in minute 25. The others are in minutes 20 and 30.
  - name: flapping with spread
    interval: 1m
    input_series:
      - series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb1"}'
        values: '0x12 stale _ 0x4 1x9 2x70'
      - series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb2"}'
        values: '0x9 1 stale 1x7 2x80'
      - series: 'buoy_failover_duration_seconds_count{cluster="web",node="lb3"}'
        values: '0x10 1x13 0x4 1x70'
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.10"}', values: '1x100'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.11"}', values: '1x100'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.12"}', values: '1x100'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.13"}', values: '1x100'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.14"}', values: '1x100'}
      - {series: 'buoy_address_held{cluster="web",node="lb2",ip="203.0.113.15"}', values: '1x100'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 29m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 32m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyFlapping",alertstate="firing",cluster="web",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 75m, exp_samples: []}

  # lb1 claims it back twice, is restarted, begins at 0 again, and does so for the third time in minute 30.
  - name: a second cluster claims the same address
    interval: 45s
    input_series:
      - {series: 'buoy_transitions_total{cluster="web",node="lb1",reason="drift"}', values: '0x9 1x9 2x9 0x9 1x60'}
      - {series: 'buoy_transitions_total{cluster="web",node="lb1",reason="requested"}', values: '0x9 9x90'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 29m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyDriftRepeated",alertstate="firing",cluster="web",severity="warning"}', value: 1}

  - name: another program uses the token
    interval: 1m
    input_series:
      - {series: 'buoy_api_requests_remaining{cluster="web",node="lb1"}', values: '5000-400x12 150x20'}
      - {series: 'buoy_api_requests_limit{cluster="web",node="lb1"}', values: '5000x40'}
    alert_rule_test:
      - {alertname: BuoyAPIBudgetLow, eval_time: 15m, exp_alerts: []}
      - alertname: BuoyAPIBudgetLow
        eval_time: 25m
        exp_alerts:
          - exp_labels: {cluster: web, node: lb1, severity: warning}
            exp_annotations:
              summary: The token of lb1, cluster web, has 3% of its hourly API requests left
              description: buoy saves them for claims, so it notices later if the address is moved away. Give each node its own token.
              runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/errors.md#the-address-and-the-cloud

  # lb2's firewall is wrong for two minutes, and later for good.
  - name: clients would not reach a standby
    interval: 1m
    input_series:
      - {series: 'buoy_member_publicly_reachable{cluster="web",node="lb1",member="lb1"}', values: '1x40'}
      - {series: 'buoy_member_publicly_reachable{cluster="web",node="lb1",member="lb2"}', values: '1x5 0x1 1x10 0x20'}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertname="BuoyMemberPubliclyUnreachable",alertstate="firing"}[20m])
        eval_time: 20m
        exp_samples: []
      - expr: count by (member) (ALERTS{alertname="BuoyMemberPubliclyUnreachable",alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{member="lb2"}', value: 1}]

  # A tool writes haproxy.cfg on lb2 without the bridge's lines. A pause has an alert of its own.
  - name: a broken installation
    interval: 1m
    input_series:
      - {series: 'buoy_findings{cluster="web",node="lb1",code="bridge_lines",health="warning",member="lb2"}', values: '1x30'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="paused",health="warning"}', values: '1x30'}
    promql_expr_test:
      - expr: count by (member, code) (ALERTS{alertname="BuoyInstallationBroken",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{code="bridge_lines",member="lb2"}', value: 1}

  # The token expires. The lead passes on twice, each time with a scrape that finds no leader, and the new leaders have
  # never verified the address. In minute 20, the token is replaced.
  - name: an expired token
    interval: 1m
    input_series:
      - {series: 'buoy_address_verified_timestamp_seconds{cluster="web",node="lb1",ip="203.0.113.10"}', values: '0x3 stale'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="cannot_write",health="warning",member="lb1"}', values: '1x3 stale'}
      - {series: 'buoy_findings{cluster="web",node="lb2",code="cannot_write",health="warning",member="lb2"}', values: '_x5 1x3 stale'}
      - {series: 'buoy_findings{cluster="web",node="lb3",code="cannot_write",health="warning",member="lb3"}', values: '_x10 1x9 stale'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - {labels: 'ALERTS{alertname="BuoyWarning",alertstate="firing",cluster="web",code="cannot_write",severity="warning"}', value: 1}
      - expr: ALERTS
        eval_time: 23m
        exp_samples: []

  # The rule knows no codes. The clock is wrong for only five minutes.
  - name: any lasting finding
    interval: 1m
    input_series:
      - {series: 'buoy_findings{cluster="web",node="lb1",code="would_not_start",health="warning",member="lb2"}', values: '1x20'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="unit_disabled",health="warning",member="lb2"}', values: '1x20'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="disk",health="warning",member="lb3"}', values: '1x20'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="paused",health="warning"}', values: '1x20'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="of_a_later_release",health="degraded"}', values: '1x20'}
      - {series: 'buoy_findings{cluster="web",node="lb1",code="clock",health="warning",member="lb3"}', values: '1x5 stale'}
    promql_expr_test:
      - expr: count by (code) (max_over_time(ALERTS{alertname="BuoyWarning",alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{code="would_not_start"}', value: 1}
          - {labels: '{code="unit_disabled"}', value: 1}
          - {labels: '{code="disk"}', value: 1}
          - {labels: '{code="paused"}', value: 1}
          - {labels: '{code="of_a_later_release"}', value: 1}
