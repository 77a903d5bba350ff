# Unit tests of the alerting rules; dev/chart runs them with "promtool test rules".
rule_files: [../kvcluster/files/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: three healthy members cause no alert
    interval: 1m
    input_series:
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x600 }
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 0x600 }
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m3-0"}', values: 0x600 }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 3x600 }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 3x600 }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m3-0"}', values: 3x600 }
      - { series: 'kvcluster_ready{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x600 }
      - { series: 'kvcluster_disk_free_bytes{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 9000000000-1000x600 }
      # An idle node syncs nothing, so the expression divides 0 by 0.
      - { series: 'kvcluster_log_sync_seconds_count{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 7x600 }
      - { series: 'kvcluster_log_sync_seconds_sum{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x600 }
      - { series: 'kvcluster_raft_elections_won_total{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x600 }
      # Spreading the leaders of many ranges takes many elections.
      - { series: 'kvcluster_raft_elections_won_total{namespace="data",kvcluster="kv",range="user"}', values: 0+9x600 }
      - { series: 'kvcluster_loop_refused_requests_total{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 5x600 }
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="Available"}'
        values: 1x600
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="Degraded"}'
        values: 0x600
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="QuorumLost"}'
        values: 0x600
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x600 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-b"}', values: 0x600 }
    promql_expr_test:
      - { expr: count(ALERTS), eval_time: 10h, exp_samples: [] }

  - name: no leader, one member missing, another not ready
    interval: 1m
    input_series:
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0x60 }
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 0x60 }
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="other",pod="other-m1-0"}', values: 1x60 }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 3x60 }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 3x60 }
      - { series: 'kvcluster_ready{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 0x60 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - { labels: '{alertname="KvClusterNoLeader", kvcluster="kv"}', value: 1 }
          - { labels: '{alertname="KvClusterMemberMissing", kvcluster="kv"}', value: 1 }
          - { labels: '{alertname="KvClusterMemberNotReady", kvcluster="kv"}', value: 1 }

  - name: no members left, only the operator reports
    interval: 1m
    input_series:
      - { series: 'kvcluster_raft_is_leader{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x5 stale }
      - { series: 'kvcluster_raft_members{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 1x5 stale }
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="Available"}'
        values: 1x5 0x30
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="Degraded"}'
        values: 0x5 1x30
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x40 }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="KvClusterUnavailable", severity="critical"}', value: 1 }
      - expr: count by (alertname, condition) (ALERTS{alertstate="firing", severity="warning"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvClusterNeedsAttention", condition="Degraded"}', value: 1 }

  - name: slow, filling and full disks, frequent elections, refused requests
    interval: 1m
    input_series:
      - { series: 'kvcluster_log_sync_seconds_count{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0+60x600 }
      - { series: 'kvcluster_log_sync_seconds_sum{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0+30x600 }
      - { series: 'kvcluster_disk_free_bytes{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 900000-1000x600 }
      - { series: 'kvcluster_disk_reserve_node{namespace="data",kvcluster="kv",pod="kv-m1-0",node="2"}', values: 1x600 }
      - { series: 'kvcluster_raft_elections_won_total{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0+1x600 }
      - { series: 'kvcluster_loop_refused_requests_total{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0+600x600 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x600 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9h
        exp_samples:
          - { labels: '{alertname="KvClusterSlowDisk"}', value: 1 }
          - { labels: '{alertname="KvClusterDiskFills"}', value: 1 }
          - { labels: '{alertname="KvClusterWritesRefused"}', value: 1 }
          - { labels: '{alertname="KvClusterElections"}', value: 1 }
          - { labels: '{alertname="KvClusterOverloaded"}', value: 1 }

  - name: the operator reports a condition, then disappears
    interval: 1m
    input_series:
      - series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="DataLost"}'
        values: 1x30 stale
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x30 stale }
    promql_expr_test:
      - expr: count by (alertname, condition) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvClusterNeedsAttention", condition="DataLost"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="KvClusterOperatorIdle"}', value: 1 }

  - name: a certificate of six hours is not renewed, and calls are refused
    interval: 1m
    input_series:
      - { series: 'kvcluster_certificate_start_timestamp_seconds{pod="kv-m1-0",certificate="member"}', values: 0x400 }
      - { series: 'kvcluster_certificate_expiry_timestamp_seconds{pod="kv-m1-0",certificate="member"}', values: 21600x400 }
      - { series: 'kvcluster_certificate_problem{pod="kv-m1-0"}', values: 0x290 1x110 }
      - { series: 'kvcluster_access_refusals_total{pod="kv-m1-0",reason="not_granted"}', values: 0+1x290 300+60x110 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x400 }
    promql_expr_test:
      - { expr: count(ALERTS), eval_time: 280m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 320m
        exp_samples:
          - { labels: '{alertname="KvClusterCertificateExpires"}', value: 1 }
          - { labels: '{alertname="KvClusterCertificateRefused"}', value: 1 }
          - { labels: '{alertname="KvClusterCallsRefused"}', value: 1 }

  - name: ranges without a leader and a silent clock, but not a member that is cut off or a single election
    interval: 1m
    input_series:
      - { series: 'kvcluster_ranges_leaderless{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 2x20 }
      - { series: 'kvcluster_ranges_leaderless{namespace="data",kvcluster="kv",pod="kv-m2-0"}', values: 0x20 }
      - { series: 'kvcluster_ranges_leaderless{namespace="data",kvcluster="kv",pod="kv-m3-0"}', values: 1x20 }
      - { series: 'kvcluster_ranges_leaderless{namespace="data",kvcluster="other",pod="other-m1-0"}', values: 0x20 }
      - { series: 'kvcluster_ranges_leaderless{namespace="data",kvcluster="other",pod="other-m2-0"}', values: 50x20 }
      - { series: 'kvcluster_ranges_unavailable{namespace="data",kvcluster="other",pod="other-m1-0"}', values: 0x20 }
      - { series: 'kvcluster_ranges_unavailable{namespace="data",kvcluster="lost",pod="lost-m1-0"}', values: 1x20 }
      - { series: 'kvcluster_clock_timeouts_total{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0+30x20 }
      - { series: 'kvcluster_clock_timeouts_total{namespace="data",kvcluster="other",pod="other-m1-0"}', values: 0x3 2x17 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvClusterRangesWithoutLeader", kvcluster="kv"}', value: 1 }
          - { labels: '{alertname="KvClusterRangesWithoutLeader", kvcluster="lost"}', value: 1 }
          - { labels: '{alertname="KvClusterClockSilent", kvcluster="kv"}', value: 1 }

  - name: a repair that is blocked and moves that stall, but not a short repair or long balancing
    interval: 1m
    input_series:
      - { series: 'kvcluster_ranges_short_of_copies{namespace="data",kvcluster="full",pod="full-m1-0"}', values: 4x60 }
      - { series: 'kvcluster_ranges_moving{namespace="data",kvcluster="full",pod="full-m1-0"}', values: 4x60 }
      - { series: 'kvcluster_ranges_blocked{namespace="data",kvcluster="full",pod="full-m1-0"}', values: 4x60 }
      - { series: 'kvcluster_ranges{namespace="data",kvcluster="full",pod="full-m1-0"}', values: 9x60 }
      - { series: 'kvcluster_ranges_moving{namespace="data",kvcluster="slow",pod="slow-m1-0"}', values: 4x60 }
      - { series: 'kvcluster_ranges_blocked{namespace="data",kvcluster="slow",pod="slow-m1-0"}', values: 0x60 }
      - { series: 'kvcluster_ranges{namespace="data",kvcluster="slow",pod="slow-m1-0"}', values: 9x60 }
      - { series: 'kvcluster_ranges_short_of_copies{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 9x20 0x40 }
      - { series: 'kvcluster_ranges_moving{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 90-1x60 }
      - { series: 'kvcluster_ranges_blocked{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 0x60 }
      - { series: 'kvcluster_ranges{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 200-1x60 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[60m]))
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="KvClusterRangesShortOfCopies", kvcluster="full"}', value: 1 }
          - { labels: '{alertname="KvClusterRangesBlocked", kvcluster="full"}', value: 1 }
          - { labels: '{alertname="KvClusterMovesStalled", kvcluster="slow"}', value: 1 }

  - name: a zone that keeps a majority, but not one that has it until the ranges are spread
    interval: 1m
    input_series:
      - { series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="two",condition="ZoneHoldsMajority"}', values: 1x90 }
      - { series: 'kvcluster_operator_cluster_condition{namespace="data",kvcluster="kv",condition="ZoneHoldsMajority"}', values: 1x30 0x59 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x90 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[90m]))
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="KvClusterZoneHoldsMajority", kvcluster="two"}', value: 1 }

  - name: a stuck watch and one that keeps falling behind, but not one that is late once
    interval: 30s
    input_series:
      - { series: 'kvcluster_watch_lag_seconds{namespace="data",kvcluster="kv",pod="stuck"}', values: 0+30x20 }
      - series: 'kvcluster_watch_lag_seconds{namespace="data",kvcluster="kv",pod="slow"}'
        values: 0+30x3 0+30x3 0+30x3 0+30x3 0+30x4
      - { series: 'kvcluster_watch_lag_seconds{namespace="data",kvcluster="kv",pod="once"}', values: 0+30x4 0x15 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname, pod) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="KvClusterWatchLags", pod="stuck"}', value: 1 }
          - { labels: '{alertname="KvClusterWatchLags", pod="slow"}', value: 1 }

  - name: backups and trials that stop, but not those that keep succeeding
    interval: 1m
    input_series:
      - { series: 'kvcluster_operator_backup_newest_timestamp_seconds{namespace="data",kvcluster="dead",schedule="s"}', values: 0x90 }
      - { series: 'kvcluster_operator_backup_max_age_seconds{namespace="data",kvcluster="dead",schedule="s"}', values: 1800x90 }
      - { series: 'kvcluster_operator_backup_newest_timestamp_seconds{namespace="data",kvcluster="kv",schedule="s"}', values: 0+60x90 }
      - { series: 'kvcluster_operator_backup_max_age_seconds{namespace="data",kvcluster="kv",schedule="s"}', values: 1800x90 }
      - { series: 'kvcluster_operator_backup_newest_timestamp_seconds{namespace="data",kvcluster="rare",schedule="s"}', values: 0x90 }
      - { series: 'kvcluster_operator_backup_max_age_seconds{namespace="data",kvcluster="rare",schedule="s"}', values: 10800x90 }
      - { series: 'kvcluster_operator_backup_verified_timestamp_seconds{namespace="data",kvcluster="unproven",schedule="s"}', values: 0x90 }
      - { series: 'kvcluster_operator_backup_max_trial_age_seconds{namespace="data",kvcluster="unproven",schedule="s"}', values: 3600x90 }
      - { series: 'kvcluster_operator_backup_verified_timestamp_seconds{namespace="data",kvcluster="kv",schedule="s"}', values: 0x45 2700x44 }
      - { series: 'kvcluster_operator_backup_max_trial_age_seconds{namespace="data",kvcluster="kv",schedule="s"}', values: 3600x90 }
      - { series: 'kvcluster_bookmark_age_seconds{namespace="data",kvcluster="dead",pod="dead-m1-0"}', values: 91800+60x90 }
      - { series: 'kvcluster_bookmark_age_seconds{namespace="data",kvcluster="kv",pod="kv-m1-0"}', values: 86800+60x50 0+60x39 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x90 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[90m]))
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="KvClusterBackupOld", kvcluster="dead"}', value: 1 }
          - { labels: '{alertname="KvClusterBookmarkOld", kvcluster="dead"}', value: 1 }
          - { labels: '{alertname="KvClusterBackupUnverified", kvcluster="unproven"}', value: 1 }

  - name: a fork and a new gap, but not a gap of the day before
    interval: 1m
    input_series:
      - { series: 'kvcluster_operator_backup_gap_timestamp_seconds{namespace="data",kvcluster="new",schedule="s"}', values: 0x20 }
      - { series: 'kvcluster_operator_backup_gap_timestamp_seconds{namespace="data",kvcluster="kv",schedule="s"}', values: -90000x20 }
      - { series: 'kvcluster_operator_backup_forked{namespace="data",kvcluster="cloned",schedule="s"}', values: 1x20 }
      - { series: 'kvcluster_operator_backup_forked{namespace="data",kvcluster="kv",schedule="s"}', values: 0x20 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvClusterBackupGap", kvcluster="new"}', value: 1 }
          - { labels: '{alertname="KvClusterBackupForked", kvcluster="cloned"}', value: 1 }

  - name: gateways that are cut off, run out of memory or stay locked, but not the mistakes of clients
    interval: 1m
    input_series:
      - { series: 'kvcluster_sql_cluster_up{namespace="data",kvcluster="cut",pod="a"}', values: 0x20 }
      - { series: 'kvcluster_sql_cluster_up{namespace="data",kvcluster="kv",pod="a"}', values: 1x5 0 1x13 }
      - { series: 'kvcluster_sql_errors_total{namespace="data",kvcluster="full",sqlstate="53200"}', values: 0+5x20 }
      - { series: 'kvcluster_sql_errors_total{namespace="data",kvcluster="kv",sqlstate="23505"}', values: 0+50x20 }
      - { series: 'kvcluster_sql_request_seconds_count{namespace="data",kvcluster="full"}', values: 0+100x20 }
      - { series: 'kvcluster_sql_request_seconds_count{namespace="data",kvcluster="kv"}', values: 0+100x20 }
      - { series: 'kvcluster_sql_large_commit{namespace="data",kvcluster="locked",pod="a"}', values: 1x20 }
      - { series: 'kvcluster_sql_large_commit{namespace="data",kvcluster="kv",pod="a"}', values: 1x5 0x14 }
      - { series: 'kvcluster_operator_lease_held{pod="operator-a"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname, kvcluster) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvClusterSqlCutOff", kvcluster="cut"}', value: 1 }
          - { labels: '{alertname="KvClusterSqlErrors", kvcluster="full"}', value: 1 }
          - { labels: '{alertname="KvClusterSqlLocked", kvcluster="locked"}', value: 1 }
