# Alerting rules for Prometheus. docs/operate/runbooks.md has a runbook for each alert, under its name. Tests compare
# the names of metrics with docs/reference/metrics.md and with those that the operator exports.
groups:
  - name: kvcluster
    rules:
      - alert: KvClusterNoLeader
        expr: max by (namespace, kvcluster) (kvcluster_raft_is_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has no leader and serves no requests
          runbook_url: RUNBOOK_URL#kvclusternoleader
      - alert: KvClusterRangesWithoutLeader
        # A member that is cut off misses leaders that exist, so a second one has to miss some, too.
        expr: |
          max by (namespace, kvcluster) (kvcluster_ranges_unavailable) > 0
            or max by (namespace, kvcluster) (kvcluster_ranges_leaderless)
            and count by (namespace, kvcluster) (kvcluster_ranges_leaderless > 0) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges without a leader
          runbook_url: RUNBOOK_URL#kvclusterrangeswithoutleader
      - alert: KvClusterRangesShortOfCopies
        expr: max by (namespace, kvcluster) (kvcluster_ranges_short_of_copies) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges with too few copies
          runbook_url: RUNBOOK_URL#kvclusterrangesshortofcopies
      - alert: KvClusterRangesBlocked
        expr: max by (namespace, kvcluster) (kvcluster_ranges_blocked) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges that no member can take
          runbook_url: RUNBOOK_URL#kvclusterrangesblocked
      - alert: KvClusterMovesStalled
        # Every move changes the number of replicas on some member.
        expr: |
          max by (namespace, kvcluster) (kvcluster_ranges_moving - kvcluster_ranges_blocked) > 0
            unless sum by (namespace, kvcluster) (changes(kvcluster_ranges[10m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} makes no progress in moving {{ $value }} ranges
          runbook_url: RUNBOOK_URL#kvclustermovesstalled
      - alert: KvClusterClockSilent
        # An election causes a few timeouts, which leave the window before the alert fires.
        expr: rate(kvcluster_clock_timeouts_total[2m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Member {{ $labels.pod }} in {{ $labels.namespace }} keeps refusing writes because it gets no timestamps
          runbook_url: RUNBOOK_URL#kvclusterclocksilent
      - alert: KvClusterUnavailable
        # Uses a metric of the operator, since members that are not running report none.
        expr: max by (namespace, kvcluster) (kvcluster_operator_cluster_condition{condition="Available"}) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has been unavailable for five minutes
          runbook_url: RUNBOOK_URL#kvclusterunavailable
      - alert: KvClusterMemberMissing
        expr: |
          max by (namespace, kvcluster) (kvcluster_raft_members)
            - count by (namespace, kvcluster) (kvcluster_raft_members) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} is missing {{ $value }} members
          runbook_url: RUNBOOK_URL#kvclustermembermissing
      - alert: KvClusterMemberNotReady
        expr: kvcluster_ready == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.pod }} in {{ $labels.namespace }} has not been ready for half an hour
          runbook_url: RUNBOOK_URL#kvclustermembernotready
      - alert: KvClusterWritesRefused
        expr: max by (namespace, kvcluster, node) (kvcluster_disk_reserve_node) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} refuses writes because member {{ $labels.node }}
            is short of disk space
          runbook_url: RUNBOOK_URL#kvclusterwritesrefused
      - alert: KvClusterDiskFills
        expr: predict_linear(kvcluster_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.pod }} in {{ $labels.namespace }} will be full within a day
          runbook_url: RUNBOOK_URL#kvclusterdiskfills
      - alert: KvClusterSlowDisk
        expr: rate(kvcluster_log_sync_seconds_sum[5m]) / rate(kvcluster_log_sync_seconds_count[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Syncs of {{ $labels.pod }} in {{ $labels.namespace }} take {{ $value | humanizeDuration }} on average
          runbook_url: RUNBOOK_URL#kvclusterslowdisk
      - alert: KvClusterElections
        expr: sum by (namespace, kvcluster) (increase(kvcluster_raft_elections_won_total{range!="user"}[15m])) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} changed its leader {{ $value | humanize }} times in
            15 minutes
          runbook_url: RUNBOOK_URL#kvclusterelections
      - alert: KvClusterOverloaded
        expr: sum by (namespace, kvcluster) (rate(kvcluster_loop_refused_requests_total[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} is overloaded and refuses {{ $value | humanize }}
            requests per second
          runbook_url: RUNBOOK_URL#kvclusteroverloaded
      - alert: KvClusterWatchLags
        # The lag falls to 0 with each late checkpoint, so the window bridges the dips. A single peak leaves the window
        # before the alert fires. A stuck watch fires it after four of the ten minutes of the default retention.
        expr: max_over_time(kvcluster_watch_lag_seconds[2m]) > 60
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: A watch on {{ $labels.pod }} in {{ $labels.namespace }} lags by {{ $value | humanizeDuration }}
          runbook_url: RUNBOOK_URL#kvclusterwatchlags
      - alert: KvClusterCertificateExpires
        # Renewal is due when a third of the life is left. These metrics come from the members, and need no operator.
        expr: |
          kvcluster_certificate_expiry_timestamp_seconds - time()
            < (kvcluster_certificate_expiry_timestamp_seconds - kvcluster_certificate_start_timestamp_seconds) / 6
          and kvcluster_certificate_expiry_timestamp_seconds > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.pod }} in {{ $labels.namespace }} was not renewed
          runbook_url: RUNBOOK_URL#kvclustercertificateexpires
      - alert: KvClusterCertificateRefused
        expr: kvcluster_certificate_problem == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.pod }} in {{ $labels.namespace }} cannot use its new certificates
          runbook_url: RUNBOOK_URL#kvclustercertificaterefused
      - alert: KvClusterCallsRefused
        expr: sum by (namespace, kvcluster, reason) (rate(kvcluster_access_refusals_total[5m])) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} keeps refusing calls ({{ $labels.reason }})
          runbook_url: RUNBOOK_URL#kvclustercallsrefused
      - alert: KvClusterBackupOld
        # By age, so that it also fires if nothing runs, and so nothing fails.
        expr: |
          max by (namespace, kvcluster, schedule) (
            time() - kvcluster_operator_backup_newest_timestamp_seconds > kvcluster_operator_backup_max_age_seconds)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The newest backup of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} is
            {{ $value | humanizeDuration }} old
          runbook_url: RUNBOOK_URL#kvclusterbackupold
      - alert: KvClusterBackupUnverified
        expr: |
          max by (namespace, kvcluster, schedule) (
            time() - kvcluster_operator_backup_verified_timestamp_seconds > kvcluster_operator_backup_max_trial_age_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            No trial restore of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} has succeeded for
            {{ $value | humanizeDuration }}
          runbook_url: RUNBOOK_URL#kvclusterbackupunverified
      - alert: KvClusterBackupGap
        expr: |
          max by (namespace, kvcluster, schedule) (time() - kvcluster_operator_backup_gap_timestamp_seconds) < 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The backups of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} have a new gap
          runbook_url: RUNBOOK_URL#kvclusterbackupgap
      - alert: KvClusterBackupForked
        expr: |
          max by (namespace, kvcluster, schedule) (kvcluster_operator_backup_forked) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The backups of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} have no single latest state
          runbook_url: RUNBOOK_URL#kvclusterbackupforked
      - alert: KvClusterBookmarkOld
        # A bookmark ends after three days. This metric comes from the members, and needs no operator.
        expr: |
          max by (namespace, kvcluster) (kvcluster_bookmark_age_seconds) > 26 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} keeps the versions of
            {{ $value | humanizeDuration }} for a backup
          runbook_url: RUNBOOK_URL#kvclusterbookmarkold
      - alert: KvClusterSqlCutOff
        expr: |
          min by (namespace, kvcluster) (kvcluster_sql_cluster_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            An SQL gateway of KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} cannot read its catalog
          runbook_url: RUNBOOK_URL#kvclustersqlcutoff
      - alert: KvClusterSqlErrors
        expr: |
          sum by (namespace, kvcluster) (rate(kvcluster_sql_errors_total{sqlstate=~"08007|5[38]...|XX..."}[5m]))
            > 0.01 * sum by (namespace, kvcluster) (rate(kvcluster_sql_request_seconds_count[5m]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            More than 1 % of the SQL requests to KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} fail
            for lack of resources or of the cluster
          runbook_url: RUNBOOK_URL#kvclustersqlerrors
      - alert: KvClusterSqlLocked
        expr: |
          max by (namespace, kvcluster) (kvcluster_sql_large_commit) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Large commits keep rows of KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} locked
          runbook_url: RUNBOOK_URL#kvclustersqllocked
      - alert: KvClusterNeedsAttention
        expr: |
          max by (namespace, kvcluster, condition) (kvcluster_operator_cluster_condition{
            condition=~"Degraded|QuorumLost|DataLost|RestoreFailed|LostDisk|CatchUpStalled|DiskReserve|ClockSkew|CertificateTrouble"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has the condition {{ $labels.condition }}, see its
            status
          runbook_url: RUNBOOK_URL#kvclusterneedsattention
      - alert: KvClusterZoneHoldsMajority
        expr: max by (namespace, kvcluster) (kvcluster_operator_cluster_condition{condition="ZoneHoldsMajority"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} would not survive the loss of a zone
          runbook_url: RUNBOOK_URL#kvclusterzoneholdsmajority
      - alert: KvClusterOperatorIdle
        expr: sum(kvcluster_operator_lease_held) < 1 or absent(kvcluster_operator_lease_held)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No KvCluster operator is active. Clusters keep serving, but are not repaired or scaled
          runbook_url: RUNBOOK_URL#kvclusteroperatoridle
