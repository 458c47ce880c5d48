# Alert rules for Prometheus. deploy/docs/alerts.md says how to install them, and what to do when one fires.
#
# A rate stays high for one window after its fault has ended. So "for" exceeds the window
# by at least a minute, and a failover or a restart that takes less than a minute raises no alert.
groups:
  - name: likewise
    rules:
      - alert: LikewiseNodeDown
        expr: up{job="likewise"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }} in {{ $labels.region }}"
          runbook_url: deploy/docs/alerts.md#likewisenodedown

      # A node that leaves service discovery has no "up" series any more.
      # The query counts such a node as down for a day.
      - alert: LikewiseRegionDown
        expr: |
          sum by (region) (up{job="likewise"} or 0 * max_over_time(up{job="likewise"}[1d])) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape any node in {{ $labels.region }}"
          runbook_url: deploy/docs/alerts.md#likewiseregiondown

      # A rate needs two samples in its window. With fewer samples, the alerts on rates cannot fire.
      - alert: LikewiseNoTargets
        expr: absent(rate(up{job="likewise", region!=""}[1m]))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus scrapes no Likewise node twice a minute
          runbook_url: deploy/docs/alerts.md#likewisenotargets

      - alert: LikewiseDatabaseOutage
        expr: |
          max by (region) (likewise_storage_heartbeat_failing) > 0
            or sum by (region) (rate(likewise_storage_attempt_failures_total{class="outage"}[1m])) > 0.1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "nodes in {{ $labels.region }} cannot write to the database"
          runbook_url: deploy/docs/alerts.md#likewisedatabaseoutage

      - alert: LikewiseCallsFail
        expr: |
          sum by (region) (rate(likewise_regions_calls_total{code=~"unavailable|internal|unknown|deadline_exceeded"}[1m]))
            / sum by (region) (rate(likewise_regions_calls_total[1m])) > 0.01
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.region }} fail"
          runbook_url: deploy/docs/alerts.md#likewisecallsfail

      - alert: LikewiseShedsLoad
        expr: sum by (region) (rate(likewise_regions_calls_total{code="resource_exhausted", procedure!~"/likewise.v1.ReactionService/WatchCounts|/v1/visitors"}[1m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.region }} refuses calls because its queues are full"
          runbook_url: deploy/docs/alerts.md#likewiseshedsload

      # Any client can cause this alert, so it is never critical.
      - alert: LikewiseLimitsRefuse
        expr: sum by (limit) (rate(likewise_limits_refusals_total[1m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "clients keep exceeding --limit-{{ $labels.limit }}"
          runbook_url: deploy/docs/alerts.md#likewiselimitsrefuse

      - alert: LikewiseNegativeCountRefused
        expr: |
          sum(increase(likewise_storage_refused_negatives_total[15m])) > 0
            or sum(increase(likewise_projection_refused_negatives_total[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: an undo cannot be counted, because a stored count is too low or missing
          runbook_url: deploy/docs/alerts.md#likewisenegativecountrefused

      - alert: LikewiseCountMismatch
        expr: |
          sum(increase(likewise_reconcile_mismatches_total[15m])) > 0
            or sum(increase(likewise_regions_counts_saturated_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: a stored count differed from its reactions
          runbook_url: deploy/docs/alerts.md#likewisecountmismatch

      - alert: LikewisePanics
        expr: sum by (region) (increase(likewise_regions_panics_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "a call in {{ $labels.region }} panicked"
          runbook_url: deploy/docs/alerts.md#likewisepanics

      - alert: LikewiseCountsAreOld
        expr: histogram_quantile(0.99, sum by (region, le) (rate(likewise_regions_counts_age_seconds_bucket[1m]))) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "more than 1 % of the counts served in {{ $labels.region }} are older than 10 s"
          runbook_url: deploy/docs/alerts.md#likewisecountsareold

      # The lag is NaN until it is known, and max ignores NaN.
      - alert: LikewiseFollowerUnusable
        expr: |
          max by (region) (likewise_storage_follower_lag_seconds) > 30
            or max by (region) (likewise_storage_follower_state{state=~"down|foreign|promoted|silent|ahead"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the follower in {{ $labels.region }} lags by more than 30 s, or nodes cannot use it"
          runbook_url: deploy/docs/alerts.md#likewisefollowerunusable

      - alert: LikewiseNodesConflict
        expr: max(likewise_routing_name_conflicts) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: two nodes have the same name
          runbook_url: deploy/docs/alerts.md#likewisenodesconflict

      # A node that is down is also missing from gossip. LikewiseNodeDown reports that node.
      - alert: LikewiseCutOff
        expr: max by (region) (likewise_routing_seeds_missing) > 0 unless on () up{job="likewise"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "nodes in {{ $labels.region }} cannot find {{ $value }} of their seed nodes by gossip"
          runbook_url: deploy/docs/alerts.md#likewisecutoff

      - alert: LikewiseKeysMissing
        expr: |
          likewise_regions_key_loads_total{outcome="error"} > 0
            unless ignoring (outcome) likewise_regions_key_loads_total{outcome="ok"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has never loaded the issuer's keys, and refuses the issuer's tokens"
          runbook_url: deploy/docs/alerts.md#likewisekeysmissing

      - alert: LikewiseKeysOutdated
        expr: |
          sum by (region) (
            increase(likewise_regions_key_loads_total{outcome="error"}[5m]) > 0
              unless ignoring (outcome) increase(likewise_regions_key_loads_total{outcome="ok"}[5m]) > 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "nodes in {{ $labels.region }} cannot reload the issuer's keys"
          runbook_url: deploy/docs/alerts.md#likewisekeysoutdated

      - alert: LikewiseCertificateExpires
        expr: likewise_certificate_days_left < 14
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the {{ $labels.use }} certificate of {{ $labels.instance }} has {{ printf "%.0f" $value }} days left'
          runbook_url: deploy/docs/alerts.md#likewisecertificateexpires

      - alert: LikewiseProjectionLags
        expr: max(likewise_projection_lag_seconds) > 10
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: asynchronous counts are {{ $value | humanizeDuration }} behind the writes
          runbook_url: deploy/docs/alerts.md#likewiseprojectionlags

      - alert: LikewiseReconcileFails
        expr: sum(increase(likewise_reconcile_failures_total[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: checks or repairs of counts keep failing
          runbook_url: deploy/docs/alerts.md#likewisereconcilefails

      - alert: LikewiseSweeperLags
        expr: max(likewise_retention_lag_seconds) > 3600 or sum(increase(likewise_retention_failures_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: expired rows are not being deleted, so the database grows and keeps the ids of erased users
          runbook_url: deploy/docs/alerts.md#likewisesweeperlags

      - alert: LikewiseErasureLags
        expr: max(likewise_erasure_pending_seconds) > 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: the erasure of a user is not complete after a day
          runbook_url: deploy/docs/alerts.md#likewiseerasurelags

      - alert: LikewiseOldSnapshot
        expr: max(likewise_storage_oldest_snapshot_seconds) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: an open transaction keeps dead rows on PostgreSQL's primary, and writes slow down
          runbook_url: deploy/docs/alerts.md#likewiseoldsnapshot

      # A relay that has exited reports no lag.
      - alert: LikewiseRelayDown
        expr: up{job="likewise-relay"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape the relay {{ $labels.instance }}"
          runbook_url: deploy/docs/alerts.md#likewiserelaydown

      - alert: LikewiseRelayLags
        expr: likewise_relay_lag_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the relay {{ $labels.instance }} is {{ $value | humanizeDuration }} behind the writes"
          runbook_url: deploy/docs/alerts.md#likewiserelaylags

      - alert: LikewiseRelayDeadLetters
        expr: likewise_relay_dead_letters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the relay {{ $labels.instance }} has set {{ $value }} events aside"
          runbook_url: deploy/docs/alerts.md#likewiserelaydeadletters

  # Two primaries split the writes, so this rule runs often and has no "for". The nodes have already ruled out a failover.
  - name: likewise-primaries
    interval: 5s
    rules:
      - alert: LikewiseTwoPrimaries
        expr: likewise_routing_topology_conflicts > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} writes to {{ $labels.server }} (identity {{ $labels.identity }}), but other nodes use another primary"
          runbook_url: deploy/docs/alerts.md#likewisetwoprimaries
