# Alerts for buoy; docs/metrics.md explains the metrics. critical: clients are not served, or will not
# be after the next fault. warning: not an outage in itself; check within a day.
groups:
  - name: buoy
    rules:
      # The alerts on the verdict and the query for the availability need these three series, in this order.
      #
      # After a restart, Prometheus keeps using the last value of each series that has ended meanwhile, for five
      # minutes. So the rules leave out targets with "up == 0", and record a 0 rather than nothing.
      # A node without a role is in no cluster, and does not count.

      # When each target last gave a verdict, and for which cluster: "up" has no label cluster. The series repeats its
      # own last value while the target is down, and ends when the target is removed. It survives a day without
      # Prometheus. If a target has been in several clusters, the last one counts.
      - record: instance:buoy_clients_served:timestamp
        expr: >-
          max by (cluster, job, instance) (
            timestamp(buoy_clients_served) unless on (job, instance) (up == 0 or buoy_info{role=""})
          )
          or on (job, instance) (
            topk by (job, instance) (1, last_over_time(instance:buoy_clients_served:timestamp[1d]))
            and on (job, instance) up == 0
          )

      # 1 if a member of the cluster answers, even one of a release without the verdict, and 0 if none does.
      - record: cluster:buoy_info:present
        expr: >-
          group by (cluster) (
            (buoy_clients_served or buoy_info) unless on (job, instance) (up == 0 or buoy_info{role=""})
          )
          or 0 * group by (cluster) (instance:buoy_clients_served:timestamp)

      # 1 if a member says that clients are served, and 0 if none does or none answers. During an upgrade, a leader
      # without the verdict counts too if it has no problem, because the only upgraded member may be cut off.
      - record: cluster:buoy_clients_served:max
        expr: >-
          group by (cluster) (
            (buoy_problems == 0 unless on (job, instance) (up == 0 or buoy_clients_served))
            and on (cluster) instance:buoy_clients_served:timestamp
          )
          or max by (cluster) (buoy_clients_served unless on (job, instance) (up == 0 or buoy_info{role=""}))
          or cluster:buoy_info:present == 0

      # With the intervals of prometheus.yml, this takes two scrapes in a row. A short failover does not fire it.
      - alert: BuoyClientsNotServed
        expr: cluster:buoy_clients_served:max == 0 unless on (cluster) cluster:buoy_info:present == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Clients of cluster {{ $labels.cluster }} are not served, or may not be"
          description: >-
            No member that answers says that they are served. "buoy status" on any member says why, and what to do.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-does-not-answer

      - alert: BuoyNoMemberAnswers
        expr: cluster:buoy_info:present == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of cluster {{ $labels.cluster }} answers Prometheus"
          description: >-
            The site may be down, and buoy may be unable to send an alert. Try the floating IP. Then look at the
            machines, at "systemctl status buoy" there, and at the network between them and Prometheus. If the cluster
            is gone for good, remove its targets.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-does-not-answer

      - alert: BuoyAddressNotHeld
        expr: max by (cluster, ip) (buoy_address_held) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No fit member of cluster {{ $labels.cluster }} has {{ $labels.ip }}"
          description: Clients of the address are probably not served. "buoy status" on any member says why each balancer is unfit. Repair one.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-does-not-answer

      - alert: BuoyNoLeader
        expr: max by (cluster) (buoy_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no leader"
          description: >-
            Nothing fails over. In a cloud, the floating IPs stay where they are, even on a machine that dies. With
            layer2, no machine has them, unless keep_without_majority lets the holder keep them. BuoyClientsNotServed
            fires too if clients are affected. Bring back members until a majority of them is in contact. In a pair,
            bring back the member that has the vote.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-majority-is-lost

      # This alert covers whatever "buoy status" keeps warning about, such as an expired token or a pause. It may
      # fire beside a more specific one. Only the leader exports the findings, so the range spans a change of leader.
      - alert: BuoyWarning
        expr: max by (cluster, code) (max_over_time(buoy_findings[3m])) > 0
        for: 12m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has a lasting warning: {{ $labels.code }}"
          description: The next failover may not work. "buoy status" on any member says what is wrong, and what to do.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/findings.md

      - alert: BuoyAddressNotVerified
        expr: time() - max by (cluster, ip) (buoy_address_verified_timestamp_seconds) > 900
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The holder of {{ $labels.ip }} in cluster {{ $labels.cluster }} has not been verified for {{ $value | humanizeDuration }}"
          description: >-
            buoy may be unable to move the address, and does not notice if something else moves it. "buoy status" shows
            the cloud's answer; correct the token or the route to the API.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/errors.md#the-address-and-the-cloud

      # One member, or two that are no pair, have no redundancy by design: remove this alert there. A healthy
      # pair has no spare voter, and needs none. If it loses the member with the vote, BuoyNoLeader fires.
      - alert: BuoyNoRedundancy
        expr: >-
          max by (cluster) (buoy_eligible_members) == 1
          or (max by (cluster) (buoy_spare_voters) == 0 unless max by (cluster) (buoy_pair) == 1)
          or max by (cluster) (buoy_findings{code="holder_votes"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} will not survive the loss of one more member"
          description: >-
            Clients are served, unless BuoyClientsNotServed fires too. "buoy status" says which members are missing or
            unfit. Bring them back.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-does-not-answer

      # The metric counts each address, so the first half divides it by the number of addresses. With spread, a failover
      # moves only some of them. So the second half counts how often the metric has risen and then rested for a
      # minute. last_over_time covers failed scrapes and changes of leader.
      - alert: BuoyFlapping
        expr: >-
          round(
            sum by (cluster) (increase(buoy_failover_duration_seconds_count[1h]))
            / count by (cluster) (group by (cluster, ip) (last_over_time(buoy_address_held[1h])))
          ) >= 3
          or resets(
            max by (cluster) (
              last_over_time(buoy_failover_duration_seconds_count[10m])
              > bool last_over_time(buoy_failover_duration_seconds_count[10m] offset 1m)
            )[1h:30s]
          ) >= 3
        labels: {severity: warning}
        annotations:
          summary: >-
            The floating IPs of cluster {{ $labels.cluster }} have failed over at least {{ $value }} times in an hour
          description: Each move cuts some connections. "buoy history" says why. Drain the member that keeps failing until it is repaired.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/moves.md#damping

      # If clients do not reach the holder, BuoyClientsNotServed fires too.
      - alert: BuoyMemberPubliclyUnreachable
        expr: max by (cluster, member) (buoy_member_publicly_reachable) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Clients would not reach {{ $labels.member }} of cluster {{ $labels.cluster }}"
          description: It gets the address only if no other balancer can have it. "buoy status" says why. Repair its public network or its firewall.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/outside.md#what-the-status-says

      - alert: BuoyMemberDown
        expr: max by (cluster, member) (buoy_member_reachable) == 0 unless max by (cluster, member) (buoy_member_off) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of cluster {{ $labels.cluster }} does not answer its leader"
          description: >-
            Clients are served, unless BuoyClientsNotServed fires too. Look at the machine, the network between the
            members, and "systemctl status buoy" there.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-does-not-answer

      - alert: BuoyDaemonGone
        expr: up{job="buoy"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus gets no metrics from the buoy daemon at {{ $labels.instance }}"
          description: It has stopped, or its http address cannot be reached. While it is down, it cannot take over. See "systemctl status buoy" there.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/errors.md#start-and-stop

      - alert: BuoyDriftRepeated
        expr: round(sum by (cluster) (increase(buoy_transitions_total{reason="drift"}[1h]))) >= 3
        labels: {severity: warning}
        annotations:
          summary: "Something else keeps moving the floating IPs of cluster {{ $labels.cluster }} away"
          description: buoy claims them back, which cuts connections each time. Look for a second cluster, a script or a person that moves the same address.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/failures.md#the-address-and-the-cloud

      - alert: BuoyAPIBudgetLow
        expr: buoy_api_requests_remaining / buoy_api_requests_limit < 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The token of {{ $labels.node }}, cluster {{ $labels.cluster }}, has {{ $value | humanizePercentage }} of its hourly API requests left"
          description: buoy saves them for claims, so it notices later if the address is moved away. Give each node its own token.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/errors.md#the-address-and-the-cloud

      - alert: BuoyInstallationBroken
        expr: max by (cluster, member, code) (buoy_findings{code=~"ports_changed|haproxy_lines|address_missing|bridge_.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The installation of {{ $labels.member }}, cluster {{ $labels.cluster }}, has a fault: {{ $labels.code }}"
          description: The next failover may cost requests, or may not help. "buoy status" says what to do, and "sudo buoy setup" there repairs most of these faults.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/findings.md#the-installation

      - alert: BuoyPausedForDays
        expr: max by (cluster) (buoy_paused) == 1
        for: 2d
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has been paused for two days"
          description: If the node that has the address dies, clients are not served until you run "buoy resume".
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/operations.md#pause

      - alert: BuoyDrainedForDays
        expr: max by (cluster, member) (buoy_member_drained) == 1
        for: 2d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of cluster {{ $labels.cluster }} has been drained for two days"
          description: It cannot take over when another member fails. Run "buoy undrain" there when the work is done.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/operations.md#maintenance

      - alert: BuoyConfigSkew
        expr: count by (cluster, role) (count by (cluster, role, config_digest) (buoy_info)) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Members of cluster {{ $labels.cluster }} differ in settings that must agree"
          description: A failover may be slower than it should, or go to a member that claims another address. "buoy status" names the members and the settings.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/configuration.md#apply-it

      - alert: BuoyVersionsDiffer
        expr: count by (cluster) (count by (cluster, version) (buoy_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Members of cluster {{ $labels.cluster }} have run different releases of buoy for a day"
          description: Two consecutive releases work together, so clients are served. Finish this upgrade before the next one.
          runbook_url: https://github.com/buoy-lb/buoy/blob/main/docs/upgrading.md
