# Cases for the alerts. alerts_test.go turns them into input for "promtool test rules".
# Each case has two nodes, a and b, which are scraped every 15 s, and are healthy before and after the case.
#
# set:   values that replace the healthy ones on both nodes. The value of a counter is its increase per second.
# nodes: "down" fails its scrapes, "gone" has left service discovery, "restarted" has reset its counters,
#        and "rarely scraped" is scraped every 75 s. A node that was down or gone also resets its counters.

# Many values are just below their thresholds.
healthy:
  up{}: 1
  likewise_regions_calls_total{code="ok"}: 100
  likewise_regions_calls_total{code="unavailable"}: 0.1
  likewise_regions_calls_total{code="canceled"}: 50
  likewise_regions_calls_total{code="resource_exhausted"}: 0.4
  likewise_limits_refusals_total{limit="writes"}: 0.4
  likewise_storage_heartbeat_failing{}: 0
  likewise_storage_attempt_failures_total{class="outage"}: 0.01
  likewise_storage_refused_negatives_total{}: 0
  likewise_projection_refused_negatives_total{}: 0
  likewise_regions_counts_saturated_total{}: 0
  likewise_regions_panics_total{}: 0
  likewise_regions_counts_age_seconds_bucket{le="10"}: 100
  likewise_regions_counts_age_seconds_bucket{le="60"}: 100
  likewise_regions_counts_age_seconds_bucket{le="+Inf"}: 100
  likewise_storage_follower_lag_seconds{}: 30
  likewise_storage_follower_state{state="down"}: 0
  likewise_storage_oldest_snapshot_seconds{}: 60
  likewise_routing_name_conflicts{}: 0
  likewise_routing_topology_conflicts{}: 0
  likewise_routing_seeds_missing{}: 0
  likewise_regions_key_loads_total{outcome="ok"}: 0.01
  likewise_regions_key_loads_total{outcome="error"}: 0
  likewise_certificate_days_left{use="peer"}: 14
  likewise_projection_lag_seconds{}: 10
  likewise_reconcile_mismatches_total{}: 0
  likewise_reconcile_failures_total{}: 0
  likewise_retention_lag_seconds{}: 3600
  likewise_retention_failures_total{}: 0
  likewise_erasure_pending_seconds{}: 86400
  up{job="likewise-relay"}: 1
  likewise_relay_lag_seconds{}: 600
  likewise_relay_dead_letters{}: 0

# No alert may fire during or after these events.
routine:
  # Measured on a node whose PostgreSQL primary was stopped for 25 s, under 10 writes and 10 count reads a second.
  outage of 25 s:
    - for: 30s
      set:
        likewise_regions_calls_total{code="ok"}: 12
        likewise_regions_calls_total{code="unavailable"}: 8
        likewise_regions_calls_total{code="canceled"}: 0
        likewise_storage_heartbeat_failing{}: 1
        likewise_storage_attempt_failures_total{class="outage"}: 93
        likewise_regions_counts_age_seconds_bucket{le="10"}: 50
        likewise_storage_follower_lag_seconds{}: 30.1
        likewise_reconcile_failures_total{}: 0.07
        likewise_retention_failures_total{}: 0.03
  slow failover:
    - for: 45s
      set:
        likewise_regions_calls_total{code="ok"}: 0
        likewise_regions_calls_total{code="unavailable"}: 100
        likewise_regions_calls_total{code="resource_exhausted"}: 50
        likewise_limits_refusals_total{limit="writes"}: 50
        likewise_storage_heartbeat_failing{}: 1
        likewise_storage_attempt_failures_total{class="outage"}: 100
        likewise_regions_counts_age_seconds_bucket{le="10"}: 0
        likewise_storage_follower_lag_seconds{}: 45
        likewise_storage_follower_state{state="down"}: 1
        likewise_storage_oldest_snapshot_seconds{}: 105
        likewise_projection_lag_seconds{}: 45
        likewise_reconcile_failures_total{}: 1
        likewise_retention_failures_total{}: 1
    - for: 1m # The standby reconnects, and the projection catches up.
      set:
        likewise_regions_counts_age_seconds_bucket{le="10"}: 50
        likewise_storage_follower_lag_seconds{}: .nan
        likewise_storage_follower_state{state="down"}: 1
        likewise_projection_lag_seconds{}: 20
  rolling restart:
    - for: 1m
      nodes: {a: down}
      set: &peer-is-away
        likewise_routing_seeds_missing{}: 1
        likewise_projection_lag_seconds{}: 15
        up{job="likewise-relay"}: 0
        likewise_relay_lag_seconds{}: 660
    - for: 15s # The old process is still in gossip, and the first fetch of the keys fails.
      set:
        likewise_routing_name_conflicts{}: 1
        likewise_regions_calls_total{code="unavailable"}: 10
        likewise_regions_key_loads_total{outcome="ok"}: 0
        likewise_regions_key_loads_total{outcome="error"}: 0.1
    - {for: 1m, nodes: {b: gone}, set: *peer-is-away}
    - {for: 30s}
    - {for: 15s, nodes: {a: restarted, b: restarted}}
  restart of a whole region:
    - {for: 1m, nodes: {a: down, b: gone}}

# Exactly these alerts must fire, from "fires" after the fault's start until its end. They must stop within "stops" after its end.
faults:
  a node is down:
    {alerts: [LikewiseNodeDown], fires: 3m, stops: 0s, nodes: {a: down}}
  a seed node is down for long:
    {alerts: [LikewiseNodeDown], fires: 11m, stops: 0s, nodes: {a: down}, set: {'likewise_routing_seeds_missing{}': 1}}
  all nodes are down:
    {alerts: [LikewiseNodeDown, LikewiseRegionDown], fires: 3m, stops: 0s, nodes: {a: down, b: gone}}
  all nodes have left service discovery:
    {alerts: [LikewiseRegionDown, LikewiseNoTargets], fires: 3m, stops: 30s, nodes: {a: gone, b: gone}}
  the scrape interval is too long:
    {alerts: [LikewiseNoTargets], fires: 4m, stops: 30s, nodes: {a: rarely scraped, b: rarely scraped}}
  the primary is down:
    {alerts: [LikewiseDatabaseOutage], fires: 2m, stops: 0s, set: {'likewise_storage_heartbeat_failing{}': 1}}
  a session holds a lock:
    {alerts: [LikewiseDatabaseOutage], fires: 2m30s, stops: 1m, set: {'likewise_storage_attempt_failures_total{class="outage"}': 0.5}}
  calls fail:
    {alerts: [LikewiseCallsFail], fires: 3m30s, stops: 1m, set: {'likewise_regions_calls_total{code="unavailable"}': 5}}
  queues are full:
    {alerts: [LikewiseShedsLoad], fires: 5m30s, stops: 1m, set: {'likewise_regions_calls_total{code="resource_exhausted"}': 2}}
  clients exceed a limit:
    {alerts: [LikewiseLimitsRefuse], fires: 10m30s, stops: 1m, set: {'likewise_limits_refusals_total{limit="writes"}': 2}}
  an undo is refused:
    {alerts: [LikewiseNegativeCountRefused], fires: 0s, stops: 15m, set: {'likewise_storage_refused_negatives_total{}': 0.1}}
  the projection cannot count an undo:
    {alerts: [LikewiseNegativeCountRefused], fires: 0s, stops: 15m, set: {'likewise_projection_refused_negatives_total{}': 2}}
  reconcile finds a wrong count:
    {alerts: [LikewiseCountMismatch], fires: 0s, stops: 15m, set: {'likewise_reconcile_mismatches_total{}': 0.1}}
  a count overflows:
    {alerts: [LikewiseCountMismatch], fires: 0s, stops: 15m, set: {'likewise_regions_counts_saturated_total{}': 0.1}}
  calls panic:
    {alerts: [LikewisePanics], fires: 0s, stops: 15m, set: {'likewise_regions_panics_total{}': 0.1}}
  counts are old:
    {alerts: [LikewiseCountsAreOld], fires: 5m30s, stops: 1m, set: {'likewise_regions_counts_age_seconds_bucket{le="10"}': 90}}
  the standby lags:
    {alerts: [LikewiseFollowerUnusable], fires: 5m, stops: 0s, set: {'likewise_storage_follower_lag_seconds{}': 31}}
  the standby is down:
    {alerts: [LikewiseFollowerUnusable], fires: 5m, stops: 0s, set: {'likewise_storage_follower_state{state="down"}': 1, 'likewise_storage_follower_lag_seconds{}': .nan}}
  two nodes have one name:
    {alerts: [LikewiseNodesConflict], fires: 3m, stops: 0s, set: {'likewise_routing_name_conflicts{}': 1}}
  nodes use different databases:
    {alerts: [LikewiseTwoPrimaries], fires: 0s, stops: 0s, set: {'likewise_routing_topology_conflicts{}': 1}}
  gossip is blocked:
    {alerts: [LikewiseCutOff], fires: 10m, stops: 0s, set: {'likewise_routing_seeds_missing{}': 1}}
  a node starts while the issuer is down:
    {alerts: [LikewiseKeysMissing], fires: 2m30s, stops: 0s, nodes: {a: restarted}, set: {'likewise_regions_key_loads_total{outcome="ok"}': 0, 'likewise_regions_key_loads_total{outcome="error"}': 0.1}}
  the issuer goes down:
    {alerts: [LikewiseKeysOutdated], fires: 20m, stops: 0s, set: {'likewise_regions_key_loads_total{outcome="ok"}': 0, 'likewise_regions_key_loads_total{outcome="error"}': 0.1}}
  a certificate is not renewed:
    {alerts: [LikewiseCertificateExpires], fires: 5m, stops: 0s, set: {'likewise_certificate_days_left{use="peer"}': 13}}
  the projection has stopped:
    {alerts: [LikewiseProjectionLags], fires: 3m, stops: 0s, set: {'likewise_projection_lag_seconds{}': 11}}
  reconcile fails:
    {alerts: [LikewiseReconcileFails], fires: 30m, stops: 10m, set: {'likewise_reconcile_failures_total{}': 0.1}}
  the sweeper is slow:
    {alerts: [LikewiseSweeperLags], fires: 15m, stops: 0s, set: {'likewise_retention_lag_seconds{}': 3601}}
  the sweeper fails:
    {alerts: [LikewiseSweeperLags], fires: 15m, stops: 5m, set: {'likewise_retention_failures_total{}': 0.1}}
  an erasure is stuck:
    {alerts: [LikewiseErasureLags], fires: 5m, stops: 0s, set: {'likewise_erasure_pending_seconds{}': 86401}}
  a transaction stays open:
    {alerts: [LikewiseOldSnapshot], fires: 2m, stops: 0s, set: {'likewise_storage_oldest_snapshot_seconds{}': 61}}
  a relay has exited:
    {alerts: [LikewiseRelayDown], fires: 3m, stops: 0s, set: {'up{job="likewise-relay"}': 0}}
  a relay's target is down:
    {alerts: [LikewiseRelayLags], fires: 5m, stops: 0s, set: {'likewise_relay_lag_seconds{}': 601}}
  a webhook refuses an event:
    {alerts: [LikewiseRelayDeadLetters], fires: 5m, stops: 0s, set: {'likewise_relay_dead_letters{}': 1}}
