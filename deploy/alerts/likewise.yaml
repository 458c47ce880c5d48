# Alert rules for Prometheus. The thresholds suit the defaults of "likewise serve".
# Prometheus must scrape the nodes with job="likewise" and a region label: see
# compose/prometheus.yaml and k8s/monitoring.
groups:
  - name: likewise
    rules:
      - alert: LikewiseNodeDown
        expr: up{job="likewise"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }} in {{ $labels.region }}"
          description: Other nodes serve this node's slots. Read its last log lines, and restart it.

      # A node that leaves service discovery has no "up" series any more.
      # The query counts such a node as down for a day.
      - alert: LikewiseRegionDown
        expr: |
          sum by (region) (up{job="likewise"} or 0 * max_over_time(up{job="likewise"}[1d])) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape any node in {{ $labels.region }}"
          description: Check the region's network, and send its clients to another region. If you removed the region, silence this alert for a day.

      - alert: LikewiseNoTargets
        expr: absent(up{job="likewise", region!=""})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus has no Likewise node to scrape
          description: No target has job="likewise" and a region label. Check that nodes run, then check the scrape configuration.

      - alert: LikewiseCallsFail
        expr: |
          sum by (region) (rate(likewise_regions_calls_total{code=~"unavailable|internal|unknown|deadline_exceeded"}[5m]))
            / sum by (region) (rate(likewise_regions_calls_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "more than 1 % of the calls to {{ $labels.region }} fail"
          description: See likewise_storage_attempt_failures_total for database failures, and likewise_regions_forwarded_total for failures between nodes.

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
          description: Writes arrive faster than the database commits them. See likewise_storage_commit_seconds and likewise_storage_batch_writes.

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
          summary: "transactions in {{ $labels.region }} cannot commit, or time out on locks"
          description: The affected writes fail with UNAVAILABLE. Check that the database runs, and look for sessions that hold locks.

      - alert: LikewiseOutcomesUnknown
        expr: sum by (region) (increase(likewise_storage_writes_total{outcome="unknown"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "writes in {{ $labels.region }} ended with an unknown outcome"
          description: A node lost the database during a commit, and could not look up the result in time. Clients must retry with the same idempotency key.

      - alert: LikewiseNegativeCountRefused
        expr: sum by (region) (increase(likewise_storage_refused_negatives_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: a write would have made a count negative
          description: A stored count differs from the reactions. Run "likewise verify --all" to find the video.

      - alert: LikewiseCountSaturated
        expr: sum by (region) (increase(likewise_regions_counts_saturated_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: the sum of a video's counter shards overflows
          description: A counter shard is corrupt. Run "likewise verify --all" to find the video.

      - alert: LikewisePanics
        expr: sum by (region) (increase(likewise_regions_panics_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "a call in {{ $labels.region }} panicked"
          description: This is a bug in Likewise. Report the bug with the stack trace from the node's log.

      - alert: LikewiseCountsAreOld
        expr: histogram_quantile(0.99, sum by (region, le) (rate(likewise_regions_counts_age_seconds_bucket[5m]))) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "more than 1 % of the counts served in {{ $labels.region }} are older than 10 s"
          description: The field as_of shows clients the age. Check follower lag, and look for errors in likewise_regions_count_loads_total.

      - alert: LikewiseCountLoadsFail
        expr: |
          sum by (region) (rate(likewise_regions_count_loads_total{outcome="error"}[5m]))
            / sum by (region) (rate(likewise_regions_count_loads_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "more than 10 % of the count queries in {{ $labels.region }} fail"
          description: Nodes serve cached counts, which grow older. Check the standby and the primary.

      - alert: LikewiseFollowerLags
        expr: max by (region) (likewise_storage_follower_lag_seconds) > 30
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "follower lag in {{ $labels.region }} is {{ $value | humanizeDuration }}"
          description: Nodes read counts from the primary, or serve old counts. See likewise_storage_follower_state.

      - alert: LikewiseFollowerUnusable
        expr: max by (region, state) (likewise_storage_follower_state{state=~"down|foreign|promoted|silent|ahead"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "nodes cannot use the standby in {{ $labels.region }} (state {{ $labels.state }})"
          description: Nodes read counts from the primary. The nodes' logs give the reason. Check --follower-url, and start or rebuild the standby.

      - alert: LikewiseHeartbeatFails
        expr: max by (region) (likewise_storage_heartbeat_failing) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "nodes in {{ $labels.region }} cannot reach the primary database"
          description: Writes wait or fail, and counts grow older. Check the network and the primary.

      - alert: LikewiseClockSetBack
        expr: max(likewise_storage_heartbeat_ahead_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the primary's clock was set back by {{ $value | humanizeDuration }}"
          description: Nodes cannot use standbys until the clock catches up. Check the primary's time synchronization.

      - alert: LikewiseNodeNameTwice
        expr: max by (region) (likewise_routing_name_conflicts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: two processes use the same node name
          description: Stop one process, or give it another --name.

      - alert: LikewiseTopologiesDiffer
        expr: max by (region) (likewise_routing_topology_conflicts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: nodes of one cluster use different databases
          description: Compare the nodes' --database-url and --schema, and stop the misconfigured nodes.

      - alert: LikewiseTopologyBehind
        expr: (likewise_routing_topology_epoch_heard - likewise_routing_topology_epoch) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read the newest topology from the database"
          description: The node routes writes by the old topology, which is correct but slower. See likewise_routing_topology_read_failures_total.

      - alert: LikewiseCutOff
        expr: likewise_routing_seeds_missing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot find {{ $value }} of its seed nodes by gossip"
          description: Check that the missing nodes run, are reachable, and have the same --gossip-key.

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
          description: Run "likewise repairs". Unless rows were changed by hand, report a bug.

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
          summary: expired rows are not being deleted, so the database grows and keeps the ids of erased users
          description: Search the logs for "old rows". Without such a line, check the projection, or raise --sweep-rate.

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
