# Unit tests of the alerts, for "promtool test rules". A series has one sample a minute:
# "1x60" stays at 1 for an hour, and "0+60x60" rises by 60 a minute.
rule_files: [../../alerts/likewise.yaml]

tests:
  - name: no alert fires for a healthy node
    interval: 1m
    input_series:
      - {series: 'up{job="likewise", region="eu", instance="eu-1"}', values: 1x60}
      - {series: 'likewise_regions_calls_total{code="ok"}', values: 0+6000x60}
      - {series: 'likewise_regions_calls_total{code="unavailable"}', values: 0+6x60}
      - {series: 'likewise_regions_calls_total{code="canceled"}', values: 0+600x60}
      - {series: 'likewise_regions_calls_total{code="resource_exhausted"}', values: 0+6x60}
      - {series: 'likewise_limits_refusals_total{limit="writes"}', values: 0+6x60}
      - {series: 'likewise_storage_attempt_failures_total{class="outage"}', values: 0+1x60}
      - {series: 'likewise_storage_writes_total{outcome="unknown"}', values: 1x60}
      - {series: 'likewise_storage_refused_negatives_total', values: 0x60}
      - {series: 'likewise_regions_counts_saturated_total', values: 0x60}
      - {series: 'likewise_regions_panics_total', values: 0x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="5"}', values: 0+60x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="60"}', values: 0+60x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="+Inf"}', values: 0+60x60}
      - {series: 'likewise_regions_count_loads_total{outcome="ok"}', values: 0+60x60}
      - {series: 'likewise_regions_count_loads_total{outcome="error"}', values: 0+1x60}
      - {series: 'likewise_storage_follower_lag_seconds', values: 30x60}
      - {series: 'likewise_storage_follower_state{state="down"}', values: 0x60}
      - {series: 'likewise_storage_heartbeat_failing', values: 0x60}
      - {series: 'likewise_storage_heartbeat_ahead_seconds', values: 1x60}
      - {series: 'likewise_storage_oldest_snapshot_seconds', values: 60x60}
      - {series: 'likewise_routing_name_conflicts', values: 0x60}
      - {series: 'likewise_routing_topology_conflicts', values: 0x60}
      - {series: 'likewise_routing_topology_epoch', values: 2x60}
      - {series: 'likewise_routing_topology_epoch_heard', values: 2x60}
      - {series: 'likewise_routing_seeds_missing', values: 0x60}
      - {series: 'likewise_projection_lag_seconds', values: 10x60}
      - {series: 'likewise_reconcile_mismatches_total', values: 0x60}
      - {series: 'likewise_reconcile_failures_total', values: 0x60}
      - {series: 'likewise_retention_lag_seconds', values: 3600x60}
      - {series: 'likewise_erasure_pending_seconds', values: 86400x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: []

  - name: each alert fires above its threshold
    interval: 1m
    input_series:
      - {series: 'up{job="likewise", region="eu", instance="eu-1"}', values: 0x60}
      - {series: 'likewise_regions_calls_total{code="ok"}', values: 0+600x60}
      - {series: 'likewise_regions_calls_total{code="unavailable"}', values: 0+60x60}
      - {series: 'likewise_regions_calls_total{code="canceled"}', values: 0+600x60}
      - {series: 'likewise_regions_calls_total{code="resource_exhausted"}', values: 0+120x60}
      - {series: 'likewise_limits_refusals_total{limit="writes"}', values: 0+120x60}
      - {series: 'likewise_storage_attempt_failures_total{class="outage"}', values: 0+60x60}
      - {series: 'likewise_storage_writes_total{outcome="unknown"}', values: 0+1x60}
      - {series: 'likewise_storage_refused_negatives_total', values: 0+1x60}
      - {series: 'likewise_regions_counts_saturated_total', values: 0+1x60}
      - {series: 'likewise_regions_panics_total', values: 0+1x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="5"}', values: 0x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="60"}', values: 0+60x60}
      - {series: 'likewise_regions_counts_age_seconds_bucket{le="+Inf"}', values: 0+60x60}
      - {series: 'likewise_regions_count_loads_total{outcome="ok"}', values: 0+60x60}
      - {series: 'likewise_regions_count_loads_total{outcome="error"}', values: 0+60x60}
      - {series: 'likewise_storage_follower_lag_seconds', values: 31x60}
      - {series: 'likewise_storage_follower_state{state="down"}', values: 1x60}
      - {series: 'likewise_storage_heartbeat_failing', values: 1x60}
      - {series: 'likewise_storage_heartbeat_ahead_seconds', values: 2x60}
      - {series: 'likewise_storage_oldest_snapshot_seconds', values: 61x60}
      - {series: 'likewise_routing_name_conflicts', values: 1x60}
      - {series: 'likewise_routing_topology_conflicts', values: 1x60}
      - {series: 'likewise_routing_topology_epoch', values: 1x60}
      - {series: 'likewise_routing_topology_epoch_heard', values: 2x60}
      - {series: 'likewise_routing_seeds_missing', values: 1x60}
      - {series: 'likewise_projection_lag_seconds', values: 11x60}
      - {series: 'likewise_reconcile_mismatches_total', values: 0+1x60}
      - {series: 'likewise_reconcile_failures_total', values: 0+1x60}
      - {series: 'likewise_retention_lag_seconds', values: 3601x60}
      - {series: 'likewise_erasure_pending_seconds', values: 86401x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="LikewiseNodeDown"}', value: 1}
          - {labels: '{alertname="LikewiseRegionDown"}', value: 1}
          - {labels: '{alertname="LikewiseCallsFail"}', value: 1}
          - {labels: '{alertname="LikewiseCallsCanceled"}', value: 1}
          - {labels: '{alertname="LikewiseShedsLoad"}', value: 1}
          - {labels: '{alertname="LikewiseLimitsRefuse"}', value: 1}
          - {labels: '{alertname="LikewiseDatabaseOutage"}', value: 1}
          - {labels: '{alertname="LikewiseOutcomesUnknown"}', value: 1}
          - {labels: '{alertname="LikewiseNegativeCountRefused"}', value: 1}
          - {labels: '{alertname="LikewiseCountSaturated"}', value: 1}
          - {labels: '{alertname="LikewisePanics"}', value: 1}
          - {labels: '{alertname="LikewiseCountsAreOld"}', value: 1}
          - {labels: '{alertname="LikewiseCountLoadsFail"}', value: 1}
          - {labels: '{alertname="LikewiseFollowerLags"}', value: 1}
          - {labels: '{alertname="LikewiseFollowerUnusable"}', value: 1}
          - {labels: '{alertname="LikewiseHeartbeatFails"}', value: 1}
          - {labels: '{alertname="LikewiseClockSetBack"}', value: 1}
          - {labels: '{alertname="LikewiseNodeNameTwice"}', value: 1}
          - {labels: '{alertname="LikewiseTopologiesDiffer"}', value: 1}
          - {labels: '{alertname="LikewiseTopologyBehind"}', value: 1}
          - {labels: '{alertname="LikewiseCutOff"}', value: 1}
          - {labels: '{alertname="LikewiseProjectionLags"}', value: 1}
          - {labels: '{alertname="LikewiseCountMismatch"}', value: 1}
          - {labels: '{alertname="LikewiseReconcileFails"}', value: 1}
          - {labels: '{alertname="LikewiseSweeperLags"}', value: 1}
          - {labels: '{alertname="LikewiseErasureLags"}', value: 1}
          - {labels: '{alertname="LikewiseOldSnapshot"}', value: 1}

  - name: a region is down if all its nodes are down or have left service discovery
    interval: 1m
    input_series:
      - {series: 'up{job="likewise", region="all-down", instance="1"}', values: 0x60}
      - {series: 'up{job="likewise", region="all-down", instance="2"}', values: 0x60}
      - {series: 'up{job="likewise", region="one-down", instance="1"}', values: 0x60}
      - {series: 'up{job="likewise", region="one-down", instance="2"}', values: 1x60}
      - {series: 'up{job="likewise", region="all-gone", instance="1"}', values: 1x57 stale}
      - {series: 'up{job="likewise", region="all-gone", instance="2"}', values: 1x57 stale}
      - {series: 'up{job="likewise", region="gone-and-down", instance="1"}', values: 1x57 stale}
      - {series: 'up{job="likewise", region="gone-and-down", instance="2"}', values: 0x60}
      - {series: 'up{job="likewise", region="replaced", instance="1"}', values: 1x30 stale}
      - {series: 'up{job="likewise", region="replaced", instance="2"}', values: _x30 1x30}
    promql_expr_test:
      - expr: group by (region) (ALERTS{alertname="LikewiseRegionDown", alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{region="all-down"}', value: 1}
          - {labels: '{region="all-gone"}', value: 1}
          - {labels: '{region="gone-and-down"}', value: 1}

  - name: Prometheus has no targets
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="LikewiseNoTargets"}', value: 1}

  - name: targets lack the region label
    interval: 1m
    input_series:
      - {series: 'up{job="likewise", instance="1"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="LikewiseNoTargets"}', value: 1}
