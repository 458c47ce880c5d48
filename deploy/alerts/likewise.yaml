# Alerts for Prometheus. Each says what is wrong for whom, and where to look. The
# thresholds suit the defaults of likewise serve. Nodes must be scraped as the job
# "likewise", with a label region: see compose/prometheus.yaml and k8s/monitoring.
groups:
  - name: likewise
    rules:
      - alert: LikewiseNodeDown
        expr: up{job="likewise"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.region }} does not answer"
          description: The others serve its slots meanwhile. Look at its last log lines.

      # Where nodes are discovered, those that are gone are asked no more, and have no
      # "up": nodes seen within a day count as 0.
      - alert: LikewiseRegionDown
        expr: |
          sum by (region) (up{job="likewise"} or 0 * max_over_time(up{job="likewise"}[1d])) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "no node of {{ $labels.region }} answers"
          description: Callers near it cross regions, if their balancer lets them. If they were taken away for good, silence this for a day.

      - alert: LikewiseNoTargets
        expr: absent(up{job="likewise", region!=""})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows no node at all
          description: None runs, or none is found under job="likewise" with a region. No other alert can fire.

      - alert: LikewiseCallsFail
        expr: |
          sum by (region) (rate(likewise_regions_calls_total{code=~"unavailable|internal|unknown|deadline_exceeded"}[5m]))
            / sum by (region) (rate(likewise_regions_calls_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "more than 1 % of the calls to {{ $labels.region }} fail"
          description: See likewise_storage_attempt_failures_total for the database and likewise_regions_forwarded_total for the ways between nodes.

      # Any client can cause this alert, so it is never critical.
      - alert: LikewiseCallsCanceled
        expr: |
          sum by (region) (rate(likewise_regions_calls_total{code="canceled"}[5m]))
            / sum by (region) (rate(likewise_regions_calls_total[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "clients cancel more than 25 % of the calls to {{ $labels.region }}"
          description: The nodes are slow, or clients set deadlines that are too short. See likewise_regions_call_seconds.

      - alert: LikewiseShedsLoad
        expr: sum by (region) (rate(likewise_regions_calls_total{code="resource_exhausted", procedure!~"/likewise.v1.ReactionService/WatchCounts|/v1/visitors"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.region }} refuses calls because its queues are full"
          description: Commits are slower than what arrives. See likewise_storage_commit_seconds and likewise_storage_batch_writes.

      - alert: LikewiseLimitsRefuse
        expr: sum by (limit) (rate(likewise_limits_refusals_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "clients keep exceeding --limit-{{ $labels.limit }}"
          description: A client is abusive or broken, or the limit is too low. Look for status 429 in your proxy's log.

      - alert: LikewiseDatabaseOutage
        expr: sum by (region) (rate(likewise_storage_attempt_failures_total{class="outage"}[5m])) > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.region }} cannot commit, or waits for locks in vain"
          description: Writes of the slots concerned are answered UNAVAILABLE. Look at the database.

      - alert: LikewiseOutcomesUnknown
        expr: sum by (region) (increase(likewise_storage_writes_total{outcome="unknown"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.region }} has told callers that an outcome is unknown"
          description: The database vanished in mid-commit and could not be asked in time. Callers repeat under their idempotency keys.

      - alert: LikewiseNegativeCountRefused
        expr: sum by (region) (increase(likewise_storage_refused_negatives_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: a count would have fallen below zero
          description: A stored count had drifted from the rows. Run likewise verify --all.

      - alert: LikewiseCountSaturated
        expr: sum by (region) (increase(likewise_regions_counts_saturated_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: counter shards add up to more than a count can be
          description: One of them is broken. Run likewise verify --all.

      - alert: LikewisePanics
        expr: sum by (region) (increase(likewise_regions_panics_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "a call to {{ $labels.region }} has panicked"
          description: It is a bug. The log has the stack.

      - alert: LikewiseCountsAreOld
        expr: histogram_quantile(0.99, sum by (region, le) (rate(likewise_regions_counts_age_seconds_bucket[5m]))) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "1 % of the counts answered in {{ $labels.region }} are older than 10 s"
          description: They say so in as_of. See likewise_regions_count_loads_total for loads that fail.

      - alert: LikewiseCountLoadsFail
        expr: |
          sum by (region) (rate(likewise_regions_count_loads_total{outcome="error"}[5m]))
            / sum by (region) (rate(likewise_regions_count_loads_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "more than 10 % of the loads of counts fail in {{ $labels.region }}"
          description: Cached counts are answered meanwhile, and get older.

      - alert: LikewiseCopyLags
        expr: max by (region) (likewise_storage_follower_lag_seconds) > 30
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the copy of the database in {{ $labels.region }} is {{ $value | humanizeDuration }} behind"
          description: Counts there come from the writer's side, or say that they are old. See likewise_storage_follower_state.

      - alert: LikewiseCopyIsOfNoUse
        expr: max by (region, state) (likewise_storage_follower_state{state=~"down|foreign|promoted|silent|ahead"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the copy of the database in {{ $labels.region }} is {{ $labels.state }}"
          description: Counts there come from the writer's side. The nodes' logs say what they met.

      - alert: LikewiseHeartbeatFails
        expr: max by (region) (likewise_storage_heartbeat_failing) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "nodes of {{ $labels.region }} do not reach the primary database"
          description: Their counts grow older, and their writes wait or fail.

      - alert: LikewiseClockSetBack
        expr: max(likewise_storage_heartbeat_ahead_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the primary's clock was set back by {{ $value | humanizeDuration }}"
          description: Standbys are of no use until it has caught up.

      - alert: LikewiseNodeNameTwice
        expr: max by (region) (likewise_routing_name_conflicts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: two processes run under one name
          description: Stop one, or give it a --name of its own.

      - alert: LikewiseTopologiesDiffer
        expr: max by (region) (likewise_routing_topology_conflicts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: nodes of one map use two databases
          description: Compare their --database-url.

      - alert: LikewiseTopologyBehind
        expr: (likewise_routing_topology_epoch_heard - likewise_routing_topology_epoch) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has heard of a topology that it cannot read"
          description: It sends writes to old homes, which costs time. See likewise_routing_topology_read_failures_total.

      - alert: LikewiseCutOff
        expr: likewise_routing_seeds_missing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $value }} of the nodes that it should find"
          description: They are down, the network is cut, or they have another --gossip-key.

      - alert: LikewiseProjectionLags
        expr: max(likewise_projection_lag_seconds) > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: asynchronous counts are {{ $value | humanizeDuration }} behind the writes
          description: Search the logs for "projection failed". Without such a line, the database is too slow for the backlog.

      - alert: LikewiseCountMismatch
        expr: sum(increase(likewise_reconcile_mismatches_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: a stored count differed from its reactions
          description: Run "likewise audits". Unless rows were changed by hand, report a bug.

      - alert: LikewiseReconcileFails
        expr: sum(increase(likewise_reconcile_failures_total[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: checks or repairs of counts keep failing
          description: Search the logs for "reconcile failed".

      - alert: LikewiseSweeperLags
        expr: max(likewise_retention_lag_seconds) > 3600 or sum(increase(likewise_retention_failures_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: old rows are not deleted, and the database grows
          description: Search the logs for "old rows". Otherwise check the projection, or raise --sweep-rate.

      - alert: LikewiseErasureLags
        expr: max(likewise_erasure_pending_seconds) > 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: the erasure of a user is not complete after a day
          description: Search the logs for "erasure failed".

  - name: likewise-postgresql
    rules:
      - alert: LikewiseOldSnapshot
        expr: max(likewise_storage_oldest_snapshot_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: an open transaction keeps dead rows on the primary, and writes slow down
          description: Find the oldest backend_xmin or backend_xid in pg_stat_activity, and end that session. Run dumps and reports on a standby.
